// The client gives a bulk change or a claim up if its retries cannot tell the outcome.
// The adapters know that theirs are safe to repeat, and a sign-out must not fail because the leader has changed.

const ATTEMPTS_MAX = 3;

/** @template R @param {() => Promise<R>} change which has the same effect if it runs twice @returns {Promise<R>} */
export async function repeatAfterFailover(change) {
  for (let attempts = 1; ; attempts++) {
    try {
      return await change();
    } catch (/** @type {any} */ error) {
      const cause = error.code === 'change_incomplete' ? error.problem.problem : undefined;
      const wasInterrupted = error.outcomeUnknown || cause?.code === 'not_leader' || [503, 504].includes(cause?.status);
      if (wasInterrupted && attempts < ATTEMPTS_MAX) continue;
      if (attempts > 1) error.outcomeUnknown = true;
      throw error;
    }
  }
}
