/* An advisor finds the index that would make a scan much cheaper. It tries a few indexes (query/proposals.h)
 * on a sample of the collection (query/sample.h), in steps:
 *
 *     advisor = advisor_new(&scan.report, store, &options);
 *     while (!advisor_step(advisor, store, &budget)) ...    // next turn
 *     advice = advisor_result(advisor, store);
 *
 * The advice does not depend on how far the scan has come. If several indexes help only together, it names
 * one of them, and the next one once that is declared.
 *
 * The sample has up to 2,048 evenly spread documents, about 1 MiB in all, and the advisor takes up to 5 MiB.
 * It tries up to 24 indexes, which combine up to 16 filtered fields with those of the order or the groups. It
 * prefers fewer fields, since such an index serves more lists. A list gets no advice if it is too cheap for
 * the sample to measure: among 300,000 documents, it must read about 450. Later pages get the same advice as
 * the first. */
#ifndef CORACLE_QUERY_ADVICE_H
#define CORACLE_QUERY_ADVICE_H

#include "query/scan.h"

struct advice {
  char name[MEMBER_BYTES_MAX + 1]; /* of the index, such as "status,created"; empty if none would help */
  bool is_caseless;                /* it needs ?collation=caseless */
};

struct advisor_options {
  size_t sample_documents_max;
  size_t indexes_max;  /* that the collection may have */
  const uint8_t *seed; /* JSON_SEED_BYTES that are secret and random */
  size_t *working_n;   /* NULL, or a count that includes the advisor until it is freed */
};

/* Returns false if the scan has so far done little more than any index would need for its result. */
bool scan_may_need_index(const struct scan_report *);

/* The scan's collection has documents. Only its selection must outlive the advisor. */
struct advisor *advisor_new(const struct scan_report *, const struct store *, const struct advisor_options *);
/* Returns true when the advice is complete. Any budget but 0 makes progress. */
bool advisor_step(struct advisor *, const struct store *, size_t *budget);
/* Ends the trials. The next steps free the sample, and the advice is empty. */
void advisor_give_up(struct advisor *);
/* Returns the complete advice. It names no index that the store has by now, or has no memory for. */
struct advice advisor_result(const struct advisor *, const struct store *);
size_t advisor_memory_bytes(const struct advisor *); /* accepts NULL */
void advisor_free(struct advisor *);                 /* accepts NULL */

#endif
