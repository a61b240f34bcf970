// Finds and keeps the key that signs requests. It stays in the tab's session storage, so it
// survives a reload and ends with the tab.

/** @import { Credentials } from "./signing.js" */

// A proxy may serve several clusters under one origin.
const storageName = `cmq.key ${new URL(".", import.meta.url).pathname}`;
const answerTimeoutMs = 200;
const otherTabs = new BroadcastChannel(storageName); // It reaches only tabs of the same origin.
let hasFoundNoKey = false;

/**
 * Returns the key that this tab has.
 * @returns {Credentials | null}
 */
function stored() {
  return JSON.parse(sessionStorage.getItem(storageName) ?? "null");
}

/** @param {Credentials} credentials */
export function keepKey(credentials) {
  sessionStorage.setItem(storageName, JSON.stringify(credentials));
}

export function forgetKey() {
  sessionStorage.removeItem(storageName);
}

/** Forgets the key in every tab, as any of them would hand it back. */
export function signOut() {
  forgetKey();
  otherTabs.postMessage("sign out");
  location.reload();
}

/**
 * Takes the key out of a fragment such as `#id=ID&key=SECRET&view=/flow`, and leaves only the view
 * in the address bar. Returns whether there was one.
 */
export function takeKeyFromUrl() {
  if (location.hash.startsWith("#/")) return false;
  const fragment = new URLSearchParams(location.hash.slice(1));
  const [id, secret] = [fragment.get("id"), fragment.get("key")];
  history.replaceState(null, "", `#${fragment.get("view")?.match(/^\/.*/s)?.[0] ?? "/"}`);
  if (id && secret) keepKey({ id, secret });
  return Boolean(id && secret);
}

/** Returns this tab's key, or else that of another tab, so that links can open in new tabs. */
export async function findKey() {
  if (!stored()) {
    otherTabs.postMessage("who has a key?");
    await new Promise((resolve) => {
      otherTabs.addEventListener("message", resolve, { once: true });
      setTimeout(resolve, answerTimeoutMs);
    });
    hasFoundNoKey = !stored();
  }
  return stored();
}

otherTabs.addEventListener("message", ({ data }) => {
  const own = stored();
  if (data === "who has a key?") {
    if (own) otherTabs.postMessage(own);
  } else if (data === "sign out") {
    forgetKey();
    if (own) location.reload();
  } else if (!own) {
    keepKey(data);
    if (hasFoundNoKey) location.reload(); // A busy tab has answered late.
  }
});
