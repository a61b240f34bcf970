// config/lookalikes.h: finds likely mistakes in YAML files and secrets, such as a tag "a,b" that
// was meant as a list. No report shows a secret, a URL or a message body. config/variables.h warns
// of text that looks like a variable.
#pragma once

#include <iosfwd>
#include <string_view>

#include "config/yaml.h"

namespace cmq::config {

void warn_at(std::string_view file, Place place, std::string_view what, std::ostream& err);

/// Returns whether the values of a YAML key are message bodies, which may be scripts or templates.
bool is_body_key(std::string_view key);

/// Refuses YAML strings that look like lists or wildcards, or that lose text to a `#` or `!`.
/// errors  invalid: with the place of the first such string, and what to write instead.
Status check_lookalikes(const Yaml& root, std::string_view file);

/// Warns of a secret that was probably copied together with the text around it.
void warn_of_pasted_secret(std::string_view secret, std::string_view file, std::ostream& err);

/// Warns if an access key's secret was probably pasted with surrounding text, or can be guessed.
void warn_of_key_secret(std::string_view id, std::string_view secret, std::string_view file,
                        std::ostream& err);

}  // namespace cmq::config
