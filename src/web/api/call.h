/* An attachment is an endpoint's own state for one request. Unlike a job (api/job.h), it lives until the call
 * is closed. So it can exist before the endpoint runs, and it is still there when a cancelled request gets
 * its response, or a slow one its line in the log. The framework asks for what it needs through the
 * callbacks. */
#ifndef CORACLE_API_CALL_H
#define CORACLE_API_CALL_H

#include "api/exchange.h"

struct attachment;

/* The address of the type identifies an attachment. Only release() is required. */
struct attachment_type {
  void (*release)(struct attachment *);
  /* Sets the fields that every response to the request must have, even an error of the framework. */
  void (*prepare_response)(struct attachment *, struct response *);
  /* Returns true if some of the request's writes have taken effect. It must not be restarted then. */
  bool (*is_partly_done)(struct attachment *);
  /* Responds to a request that is ended while it is partly done. `detail` is the message. It is NULL if the
   * node is stopping or no longer leads, or the client has lost its rights. */
  enum api_action (*respond_interrupted)(struct attachment *, const struct response *, const char *detail);
  /* Returns why the request was costly. The text is logged if the request was also slow. */
  struct slice (*explain_cost)(struct attachment *);
};

/* An endpoint embeds this struct in its state. */
struct attachment {
  size_t bytes; /* the endpoint sets this to the size that counts against the memory limit for clients */
  const struct attachment_type *type;
  struct attachment *next;
};

/* Makes the call the owner of the attachment. */
void attachment_add(struct api_call *, struct attachment *, const struct attachment_type *);
/* Returns the call's attachment of this type, or NULL. */
struct attachment *attachment_find(const struct api_call *, const struct attachment_type *);

/* ---- For the framework ---- */

void attachments_prepare_response(const struct api_call *, struct response *);
/* Calls respond_interrupted(), and returns true, if the request is partly done. */
bool respond_if_partly_done(const struct response *, const struct api_call *, const char *detail);
void attachments_release(struct api_call *);

#endif
