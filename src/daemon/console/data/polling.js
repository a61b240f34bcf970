// Decides when the console asks the broker: regularly, less often when that is slow or fails, and
// never while the page is hidden.

const intervalMs = 2_000;
const intervalMaxMs = 30_000;
const retryMaxMs = 8_000;
const restFactor = 5; // The pause is at least this many times as long as a refresh.

/**
 * Rejects when `signal` is aborted.
 * @param {number} ms
 * @param {AbortSignal} signal
 */
export async function sleep(ms, signal) {
  await nextEvent(AbortSignal.timeout(Math.ceil(ms)), "abort", signal);
}

/**
 * Rejects when `signal` is aborted.
 * @param {AbortSignal} signal
 */
export async function untilVisible(signal) {
  signal.throwIfAborted();
  while (document.hidden) await nextEvent(document, "visibilitychange", signal);
}

/** @param {EventTarget} target @param {string} type @param {AbortSignal} signal */
function nextEvent(target, type, signal) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const end = () => {
      target.removeEventListener(type, end);
      signal.removeEventListener("abort", end);
      if (signal.aborted) reject(signal.reason);
      else resolve(undefined);
    };
    target.addEventListener(type, end);
    signal.addEventListener("abort", end);
  });
}

/**
 * Calls `load` again and again, one call at a time, until `signal` is aborted.
 * @param {(signal: AbortSignal) => Promise<void>} load
 * @param {(error: unknown) => void} report Gets each outcome: undefined, or what was thrown.
 * @param {AbortSignal} signal
 */
export async function poll(load, report, signal) {
  let failures = 0;
  let tookBefore = 0;
  while (!signal.aborted) {
    const start = performance.now();
    const error = await load(signal).catch((thrown) => thrown);
    if (signal.aborted) return;
    report(error);
    failures = error ? failures + 1 : 0;
    const took = performance.now() - start;
    // One slow refresh, such as a search or one that waited while hidden, does not count.
    const rest = Math.min(Math.min(took, tookBefore) * restFactor, intervalMaxMs);
    tookBefore = took;
    const pause = error ? Math.min(500 * 2 ** failures, retryMaxMs) : Math.max(intervalMs, rest);
    await sleep(pause, signal).catch(() => {}); // It rejects only when the loop is to end.
  }
}
