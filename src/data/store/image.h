/* Images: the state of the store as bytes, for snapshots on disk and on their way to another node.
 *
 * The image of a state is always the same bytes, on every node and every time: a header, then the documents
 * in the order of (collection, id), then the idempotency keys in log order, then the clock by which documents
 * expire and the cluster's protocol version, if there are any, then the indexes that are declared. Integers
 * are little-endian.
 *
 *   offset  bytes
 *   0       4      "CRCI"
 *   4       4      version of the format: 12 with the progress of a change; else
 *                  11 with a list of renames; else
 *                  10 with a counter, a reference or an extended table; else
 *                  9 with marks; else 8 from protocol version 12 on; else 7 with
 *                  unique indexes; else 6 with a raised protocol version; else 5 with tokens; else 4 with a
 *                  clock; else 3 with indexes; else 2
 *   8       8      revision: log index of the last command that was applied; 0: none was
 *   16      8      d = documents
 *   24      8      b = bytes of all documents (collections + ids + bodies + times)
 *   32      16     state hash (store.h), low half first
 *   48      4      e = idempotency keys, at most 1,000,000
 *   52      4      i = bytes of the clock, the protocol version, the marks and the indexes
 *   56      8      XXH3-64 of the 56 bytes before: the tag of the image
 *   64             d records, 15 * d + b bytes; names and ids are compared as unsigned bytes:
 *             8      revision of the document, 1 to that of the header
 *             4      k = length of the body, 1 to IMAGE_BODY_BYTES_MAX
 *             2      m = length of the id; 0x8000 is added where the document expires
 *             1      n = length of the collection's name
 *             n+m+k  collection, id, body
 *             8      when it expires, at least 1; only where it does
 *                  e keys, 60 * e bytes:
 *             16     digest of the key; no two are equal
 *             16     digest of the request
 *             16     note
 *             8      revision of the command: above the previous key's, and at most that of the header
 *             1      enum store_outcome, but not BASE_MOVED, KEY_REUSED, FULL, UNCHANGED or OUT_OF_TURN.
 *                    It is CHANGE_ENDED only if the key has a document in ~changes
 *             1      enum store_outcome of the operation that failed, if that is REFUSED, else 0. It is
 *                    EXISTS, NOT_FOUND, PRECONDITION_FAILED, NOT_UNIQUE, TOO_MANY_VALUES or
 *                    ARRAY_IN_PATH
 *             2      the operation that failed, if that is REFUSED, else 0. It is at most 9,999; below
 *                    protocol version 15 at most 999, and below 12 at most 127
 *                  clock, protocol version, marks and indexes, i bytes:
 *             8      the clock; only from version 4 on. From version 5 on, it is 0 if there is none
 *             8      the cluster's protocol version, at least 10; only from version 6 on
 *             8      revision of the command that first raised it; only from version 6 on. In version 7
 *                    alone, this and the protocol version are both 0 if it was never raised
 *             8      revision of the last forget; 0 if there was none; only from version 6 on
 *             2      t = the number of marks, at least 1 in version 9; only from version 9 on
 *             32*t   the marks (store/marks.h)
 *             2      the number of indexes; only from version 7 on, where it has 1 byte
 *                  and of each index, in the order of (collection, member):
 *             1      n = length of the collection's name
 *             1      m = length of the member
 *             n+m    collection, member
 *             1      1 if it has a caseless order, else 0; only from version 8 on
 *                  and from version 7 on, of each unique index (store/unique.h), oldest first:
 *             2+n+m  the lengths, collection and member, as above
 *             1      enum uniqueness; above 2 only from protocol version 17 on
 *             1      1 if the index is removed when its check fails, else 0
 *             8      revision of the declaration while its check runs, else 0
 *             2      c = length of the id up to which the check has come; 0 if no check runs
 *             c      that id
 *
 * From version 7 on the last part comes first, right behind the header. So the tables of unique indexes can
 * be filled while the documents are read.
 *
 * Schemas, search declarations and tokens are documents (store/command.h). An image with a schema has a
 * protocol version of at least PROTOCOL_SCHEMAS. Search declarations, and the higher limits on indexes, need
 * version 8. Counters and references are documents too, and need version 10. Lists of renames
 * (store/renames.h) need version 11, and the progress of changes (store/progress.h) needs version 12.
 * A node refuses a version, of the format or of the protocol, that it does not know.
 *
 * There is no checksum at the end. The state hash is the sum of the hashes of exactly these parts, so it
 * covers their bytes, and it is known before the first of them is written. So no part of an image depends on
 * those before it, and writing can start anywhere. */
#ifndef CORACLE_STORE_IMAGE_H
#define CORACLE_STORE_IMAGE_H

#include "store/view.h"

enum {
  IMAGE_VERSION = 2,
  IMAGE_VERSION_INDEXES = 3,
  IMAGE_VERSION_EXPIRY = 4,
  IMAGE_VERSION_TOKENS = 5,
  IMAGE_VERSION_PROTOCOL = 6,
  IMAGE_VERSION_UNIQUE = 7,
  IMAGE_VERSION_MORE_INDEXES = 8,
  IMAGE_VERSION_MARKS = 9,
  IMAGE_VERSION_RELATIONS = 10,
  IMAGE_VERSION_RENAMES = 11,
  IMAGE_VERSION_PROGRESS = 12,
  IMAGE_HEADER_BYTES = 64,
  IMAGE_KEY_BYTES = 60,
  IMAGE_RECORD_BYTES = 15,                /* of a document, beside its collection, id and body */
  IMAGE_BODY_BYTES_MAX = 4 * 1024 * 1024, /* no log entry holds a longer one */
};

/* ---- Writing ---- */

struct image_encoder;

/* Makes an encoder for a view, which the caller owns and which must outlive the encoder. Constant time:
 * nothing is walked or copied. Released with image_encoder_free(). */
struct image_encoder *image_encoder_new(const struct store_view *);
void image_encoder_free(struct image_encoder *); /* NULL is fine; constant time */

/* The whole length of the image, and its tag: equal for equal images, and different for others, as good as
 * always. Both are known from the start. */
uint64_t image_encoder_bytes(const struct image_encoder *);
uint64_t image_encoder_tag(const struct image_encoder *);

/* Writes the bytes of the image from `offset` on, at most n of them, and returns their number: n, or fewer at
 * the end. `offset` may be any up to image_encoder_bytes(). Several readers may use one encoder in turn.
 *
 * Continuing where the last call ended costs only the bytes. For a place before the furthest one so far, the
 * encoder walks from a checkpoint; there is one every IMAGE_CHECKPOINT_BYTES. For a place beyond that it
 * walks all documents between (about 0.1 s for a million of them). */
size_t image_encoder_read(struct image_encoder *, uint64_t offset, uint8_t *out, size_t n);
enum { IMAGE_CHECKPOINT_BYTES = 64 * 1024 };

/* ---- Reading ---- */

struct image_decoder;

/* Builds a new store under `key` (see store_new()) while the bytes come in. Released with
 * image_decoder_free(). */
struct image_decoder *image_decoder_new(const uint8_t key[STORE_HASH_KEY_BYTES]);
/* Returns the unfinished store, borrowed: to measure it, or for store_make_partial(). It has its unique
 * indexes before the first document comes. */
struct store *image_decoder_store(const struct image_decoder *);
/* Also frees the unfinished store. NULL is fine. */
void image_decoder_free(struct image_decoder *);
/* Frees the decoder in constant time, and hands over the unfinished store. The caller must release that with
 * store_free_step(), and use it for nothing else. NULL when there is none. */
MUST_CHECK struct store *image_decoder_abandon(struct image_decoder *);

/* Takes the next bytes of the image, in pieces of any size, also empty ones. The work is that of the
 * documents in them. CORACLE_EMALFORMED as soon as they cannot be an image of a known version; only
 * image_decoder_free() may follow then. The input is not trusted: memory grows with the bytes that came, plus
 * one document. */
MUST_CHECK int image_decoder_feed(struct image_decoder *, const void *data, size_t n);
/* Estimates what those bytes would add to the unique tables. The decoder is NULL for the first bytes. */
uint64_t image_decoder_unique_growth_bytes(const struct image_decoder *, const void *data, size_t n);
/* Hands the store over to the caller, after the last byte. CORACLE_EMALFORMED, and no store, when the image
 * is not complete, or its state hash is that of other documents. The decoder must still be freed. */
MUST_CHECK int image_decoder_finish(struct image_decoder *, struct store **);

#endif
