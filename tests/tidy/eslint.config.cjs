// ESLint's recommended rules. lint.py names the files, and where the packages are.
const js = require("@eslint/js");
const globals = require("globals");

module.exports = [
    js.configs.recommended,
    { ignores: ["src/daemon/console/**"], languageOptions: { globals: globals.node } },
    // The tests of the console pass functions to the browser.
    { files: ["src/daemon/console/**/*.js", "tests/console/**/*.mjs"], languageOptions: { globals: globals.browser } },
];
