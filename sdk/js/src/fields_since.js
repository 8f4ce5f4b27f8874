// Holds the requests of one loop to the fields with which it began.
//
// A table may rename or remove a field between two requests, and then give its name to another field. The same filter
// would then select other documents. So later requests name the revision of the first response, and a node refuses
// them with schema_replaced.

/** @import * as api from '../coracle.js' */

export class FieldsSince {
  /** @param {number} revision is 0 until the first response */
  constructor(revision = 0) {
    this.revision = revision;
  }

  /** Only the first response counts. @param {api.Reply} reply */
  note(reply) {
    this.revision ||= Number(reply.headers.get('Coracle-Revision'));
    return reply;
  }

  /** Returns a request's headers, if it needs any. @param {string} [others] further preferences */
  headers(others) {
    if (!this.revision) return others ? { Prefer: others } : undefined;
    return { Prefer: `${others ? `${others}, ` : ''}fields-since=${this.revision}` };
  }
}
