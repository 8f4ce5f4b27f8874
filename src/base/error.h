/* Error codes of every module but the public consensus core, which has its own in coracle/raft.h.
 *
 * Functions that can fail for a reason their caller must handle return 0 or one of these codes, and are
 * marked MUST_CHECK. Running out of memory is not among them: see base/memory.h. */
#ifndef CORACLE_BASE_ERROR_H
#define CORACLE_BASE_ERROR_H

#define MUST_CHECK __attribute__((warn_unused_result))

enum coracle_error {
  CORACLE_EMALFORMED = -1,
  CORACLE_ELIMIT = -2, /* over a limit */
  CORACLE_ENOTFOUND = -3,
  CORACLE_EBUSY = -5, /* try again */
  CORACLE_EIO = -6,   /* input or output failed */
  CORACLE_EFULL = -7, /* no space left */
  CORACLE_EDAMAGED = -8,
};

#endif
