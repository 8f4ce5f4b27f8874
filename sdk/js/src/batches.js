// Splits many writes into requests.

/** Makes independent writes with this id one change for the undo. @param {string} changeId */
export const batchPreference = (changeId) => `change=${changeId}, change-kind=batch`;

/** A batch ends when it reaches one of the limits.
 *  @template {{text: string}} W @param {W[]} writes @param {{count: number, characters: number}} most */
export function* batchesOf(writes, { count, characters }) {
  for (let end = 0; end < writes.length; ) {
    const start = end;
    for (let size = 0; end < writes.length && end - start < count && size < characters; end++) {
      size += writes[end].text.length;
    }
    yield writes.slice(start, end);
  }
}
