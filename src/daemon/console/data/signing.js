// Signs requests of the CMQ API with WebCrypto (man/api.md, "HTTP requests").

/** @typedef {{id: string, secret: string}} Credentials */
/** @typedef {Record<string, string | number | boolean | (string | number)[] | undefined>} Params */

const encoder = new TextEncoder();

/** Browsers offer WebCrypto only over HTTPS and at localhost. */
export const canSign = () => Boolean(globalThis.crypto?.subtle);

/**
 * Returns the form to POST to `url`. A list becomes NAME.0, NAME.1 and so on.
 * @param {Credentials} credentials
 * @param {URL} url
 * @param {Params} params
 * @param {number} now The broker's time in milliseconds.
 */
export async function signedForm(credentials, url, params, now) {
  const address = url.host + url.pathname;
  const form = new URLSearchParams({
    SignedAddress: address, // A proxy may rewrite both.
    RequestClient: "cmq-console",
    SecretId: credentials.id,
    SignatureMethod: "HmacSHA256",
    Timestamp: String(Math.floor(now / 1000)),
    Nonce: String(crypto.getRandomValues(new Uint32Array(1))[0]),
  });
  for (const [name, value] of Object.entries(params)) {
    if (Array.isArray(value)) value.forEach((item, at) => form.set(`${name}.${at}`, String(item)));
    else if (value !== undefined) form.set(name, String(value));
  }
  form.sort();
  const pairs = [...form].map(([name, value]) => `${name}=${value}`).join("&");
  const text = encoder.encode(`POST${address}?${pairs}`);
  const secret = encoder.encode(credentials.secret);
  const algorithm = { name: "HMAC", hash: "SHA-256" };
  const key = await crypto.subtle.importKey("raw", secret, algorithm, false, ["sign"]);
  const signature = new Uint8Array(await crypto.subtle.sign("HMAC", key, text));
  form.set("Signature", btoa(String.fromCharCode(...signature)));
  return form;
}
