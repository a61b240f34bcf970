// The packages of third_party/npm, which `make deps` installs in build/npm.

import { createRequire } from "node:module";

export const load = createRequire(new URL("../../build/npm/package.json", import.meta.url));
