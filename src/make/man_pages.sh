#!/bin/sh
# man_pages.sh DIRECTORY: installs the manual below DIRECTORY, such as /usr/local/share/man. The pages of commands are
# copied, and the Markdown pages are converted by go-md2man.
set -eu
target=$1
manual=$(dirname "$0")/../../man
version=$(sed -n 's/^\.TH .*"cmq \([^"]*\)".*/\1/p' "$manual/man1/cmq.1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/man1" "$work/man5" "$work/man7"

# Rewrites what go-md2man cannot render, or renders differently in each version: the title, links, tables and
# numbered lists. Three control characters pass through it as roff's line end, zero-width space and column separator.
prepare() {
    awk -v page="$1" -v version="$version" -v NL='\001' -v ZERO='\002' -v TAB='\003' '
        function name_of(file) {
            sub(/\.md(#.*)?$/, "", file)
            if (file == "README") return "cmq-manual 7"
            if (file == "configuration") return "cmq.yaml 5"
            return "cmq-" file (file == "file-formats" ? " 5" : " 7")
        }
        function unlink(text,    done, link, label, to, part) {
            while (match(text, /\[[^][]*\]\([^() ]*\)/)) {
                done = done substr(text, 1, RSTART - 1)
                if (done ~ /!$/) done = substr(done, 1, length(done) - 1)  # an image
                link = substr(text, RSTART + 1, RLENGTH - 2)
                text = substr(text, RSTART + RLENGTH)
                label = substr(link, 1, index(link, "](") - 1)
                to = substr(link, index(link, "](") + 2)
                if (to ~ /^[A-Za-z-]+\.md(#|$)/) {
                    split(name_of(to), part, " ")
                    label = label " (**" part[1] "**(" part[2] "))"
                } else if (to !~ /^#/) {
                    sub(/^examples\//, "man/&", to)
                    gsub(/^\.\.\/|\/README\.md$/, "", to)
                    if (!index(label, to)) label = label " (`" to "`)"
                }
                done = done label
            }
            return done text
        }
        function add_row(line,    part, at, plain) {
            gsub(/\\\|/, TAB, line)
            columns = split(line, part, / *\| */) - 2
            rows++
            for (at = 1; at <= columns; at++) {
                gsub(TAB, "|", part[at + 1])
                plain = cell[rows, at] = part[at + 1]
                gsub(/`|\*\*/, "", plain)
                if (rows == 1 || length(plain) > width[at]) width[at] = length(plain)
            }
        }
        function as_table(    out, row, at) {
            out = NL ".TS" NL "nokeep;" NL
            for (at = 1; at <= columns; at++) out = out "lb "
            out = out NL
            for (at = 1; at <= columns; at++) out = out align[at] " "
            for (row = 1; row <= rows; row++) {
                out = out (row == 1 ? "." : row == 2 ? NL "_" : "") NL
                for (at = 1; at <= columns; at++) out = out (at > 1 ? TAB : "") ZERO cell[row, at] " "
            }
            return out NL ".TE"
        }
        function as_list(    out, row, at, gap) {
            for (row = 2; row <= rows; row++) {
                out = out NL ".TP" NL ZERO cell[row, 1] " "
                gap = NL
                for (at = 2; at <= columns; at++) {
                    if (cell[row, at] == "") continue
                    out = out gap ZERO (columns > 2 ? "*" cell[1, at] ":* " : "") cell[row, at] " "
                    gap = NL ".br" NL
                }
            }
            return out
        }
        # A table that does not fit 80 columns becomes a list of its rows.
        function end_table(    at, total) {
            for (at = 1; at <= columns; at++) total += width[at] + 3
            if (rows) print "\n" (total <= 72 ? as_table() : as_list()) "\n"
            rows = 0
        }
        function has_open_link(line) {
            gsub(/`[^`]*`/, "", line)
            return line ~ /\[[^]]*$/
        }
        function guard(line) {
            if (match(line, /^ *\./)) line = substr(line, 1, RLENGTH - 1) ZERO substr(line, RLENGTH)
            return line
        }
        BEGIN { split(name_of(page), own, " ") }
        NR == 1 { print toupper(own[1]), own[2], "\"\" \"cmq " version "\" cmq\n==="; next }
        NR == 2 { next }
        NR == 3 { gsub(/`|\.$/, ""); print "\n# NAME\n\n" own[1] " - " $0; untitled = 1; next }
        untitled && NF { if (!/^## /) print "# DESCRIPTION\n"; untitled = 0 }
        /^ *```/ { end_table(); fenced = !fenced; indent = index($0, "`"); print substr($0, indent); next }
        fenced { print guard(substr($0, indent)); next }
        /^<!--.*-->$/ { next }
        { while (has_open_link($0) && !/^\|/ && (getline more) > 0) $0 = $0 (more == "" ? "\n" : " " more) }
        /^\|[-:| ]+$/ && rows == 1 {
            for (at = split($0, rule, / *\| */); at > 1; at--) align[at - 1] = rule[at] ~ /:$/ ? "r" : "l"
            next
        }
        /^\|/ { add_row(unlink($0)); next }
        { end_table() }
        /^## / && !/`/ { $0 = toupper($0) }
        /^#+ / { gsub(/`/, "") }
        # A code block would make go-md2man number the following items from 1 again.
        /^[0-9]+\. / && (after_blank || numbered) { numbered = 1; sub(/ /, " 4" NL); $0 = "\n" NL ".IP " $0 }
        numbered && !after_blank && !/^ *- / { sub(/^ +/, "") }
        { after_blank = !NF; if (after_blank) numbered = 0; print guard(unlink($0)) }
        END { end_table() }' "$manual/$1"
}

# Hyphens and quotes must stay ASCII, so that commands can be copied. Font C exists on no terminal.
finish() {
    printf '%s\n' "'\\\" t"
    tr '\001\003' '\n\t' | sed -e "1{/^'/d}" -e 's/\\fC//g; s/\\\?-/\\-/g; s/`/\\(ga/g' -e "s/'/\\\\(aq/g" \
        -e 's/\x02/\\\&/g; s/ \+\(\t\|$\)/\1/g' -e '/^\.TH /a .nr HY 0\n.nh\n.ds AD l\n.ad l' |
        sed '/^\.\(nf\|EX\)$/,/^\.\(fi\|EE\)$/!{/^$/d}'
}

for file in "$manual"/*.md; do
    prepare "${file##*/}" >"$work/page.md"
    read -r name section _ <"$work/page.md"
    go-md2man -in "$work/page.md" -out "$work/page.roff"
    finish <"$work/page.roff" >"$work/man$section/$(echo "$name" | tr '[:upper:]' '[:lower:]').$section"
done
cp "$manual"/man1/*.1 "$work/man1"
for section in man1 man5 man7; do install -Dm644 -t "$target/$section" "$work/$section"/*; done
