#!/bin/sh
# joined.sh [--unit NAME] [--listed FILES] BUILD SOURCE...: writes one source for each folder that contains all of its
# sources, or BUILD/NAME.cpp for all of them, and prints their names. The test cases in FILES are joined apart from the
# other cases of their folder, as cases_listed*.cpp.
# Compiled together they take half the time, because most of it goes into the headers and templates that they share.
# So file-local names must be unique in a namespace of a unit. Only folders of tests need several such sources.
#
# A file of test cases exports nothing, so it is copied into a namespace of its own, unless it specialises a template.
set -eu
name='' listed=''
if [ "$1" = --unit ]; then name=$2 && shift 2; fi
if [ "$1" = --listed ]; then listed=$2 && shift 2; fi
build=$1
shift
printf '%s\n' "$@" | awk -v build="$build" -v name="$name" -v listed=" $listed " -v at_once=24 '
    function read(file,    text, line) {
        while ((getline line < file) > 0) text = text line "\n"
        close(file)
        return text
    }
    function in_own_namespace(file,    own, lines, count, at, last_include, is_named, text, folder) {
        own = folder = file
        gsub("[^a-z0-9]+", "_", own)
        sub("/[^/]*$", "", folder)
        count = split(read(file), lines, "\n")
        for (at = 1; at < count; at++) {
            if (lines[at] ~ /^#include/) last_include = at
            if (lines[at] ~ /^#include "[a-z_]*[.]h"/) sub("\"", "\"" folder "/", lines[at])
            if (lines[at] ~ /^namespace cmq/) is_named = sub(" [{]$", "::" own " {", lines[at])
        }
        text = "#line 1 \"" file "\"\n"
        for (at = 1; at < count; at++) {
            text = text lines[at] "\n"
            if (at == last_include && !is_named) text = text "namespace " own " {\n#line " at + 1 "\n"
        }
        return text (is_named ? "" : "}\n")
    }
    NF {
        folder = name ? name : $0
        sub("/[^/]*$", "", folder)
        if (!(folder in made)) made[folder] = system("mkdir -p " build "/" folder)
        text = /^tests/ ? read($0) : ""
        has_cases = text ~ /\nTEST_SUITE/ && text !~ /\ntemplate <>/
        cases = index(listed, " " $0 " ") ? "/cases_listed" : "/cases"
        kind = folder (has_cases ? cases : text ~ /\nTEST_SUITE/ ? cases "_apart" : "/")
        unit = build "/" (name ? name : kind (int(files[kind] / at_once) + 1)) ".cpp"
        files[kind]++
        if (!(unit in texts)) units[++total] = unit
        if (has_cases) text = in_own_namespace($0)
        else if (text ~ /\nTEST_SUITE/) text = "#line 1 \"" $0 "\"\n" text  # an #include would add "./" to its name
        else text = "#include \"" $0 "\"\n"
        texts[unit] = texts[unit] text
    }
    END {
        for (at = 1; at <= total; at++) {
            unit = units[at]
            if (read(unit) != texts[unit]) printf "%s", texts[unit] > unit  # make sees that it is newer
            close(unit)
            print unit
        }
    }'
