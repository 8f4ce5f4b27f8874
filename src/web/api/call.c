/* Answers questions about a running request, from its route and from its attachments. */
#include "api/call.h"

#include "api/job.h"

/* ---- The route ---- */

const char *route_method_name(const struct route *route, bool head_only) {
  static const char *const names[] = {[HTTP_GET_] = "GET",
                                      [HTTP_POST_] = "POST",
                                      [HTTP_PUT_] = "PUT",
                                      [HTTP_PATCH_] = "PATCH",
                                      [HTTP_DELETE_] = "DELETE"};
  return head_only ? "HEAD" : names[route->method];
}

bool api_call_get_route(const struct api_call *call, const char **method, const char **pattern) {
  if (call->route == NULL) return false;
  *method = route_method_name(call->route, call->head_only);
  *pattern = call->route->pattern;
  return true;
}

bool api_call_should_be_fast(const struct api_call *call) {
  if (call->route == NULL || call->forwards_alone || call->read.min_revision != 0) return false;
  if (call->has_awaited_search) return false; /* the log would blame the leader for that time */
  /* Groups and large pages are streamed too, but only after their scan. */
  if (call->streams && api_call_explain_cost(call).n == 0) return false;
  return call->route->responder == BY_READER || call->route->responder == BY_WRITER;
}

/* ---- Attachments ---- */

void attachment_add(struct api_call *call, struct attachment *attachment,
                    const struct attachment_type *type) {
  attachment->type = type;
  attachment->next = call->attachments;
  call->attachments = attachment;
}

struct attachment *attachment_find(const struct api_call *call, const struct attachment_type *type) {
  struct attachment *a = call->attachments;
  while (a != NULL && a->type != type) a = a->next;
  return a;
}

void attachments_release(struct api_call *call) {
  for (struct attachment *a; (a = call->attachments) != NULL; a->type->release(a))
    call->attachments = a->next;
}

void attachments_prepare_response(const struct api_call *call, struct response *r) {
  for (struct attachment *a = call->attachments; a != NULL; a = a->next)
    if (a->type->prepare_response != NULL) a->type->prepare_response(a, r);
}

static struct attachment *find_partly_done(const struct api_call *call) {
  struct attachment *a = call->attachments;
  while (a != NULL && (a->type->is_partly_done == NULL || !a->type->is_partly_done(a))) a = a->next;
  return a;
}

bool api_call_is_partly_done(const struct api_call *call) {
  return find_partly_done(call) != NULL || (call->job != NULL && call->job->proposals_n > 1);
}

bool respond_if_partly_done(const struct response *r, const struct api_call *call, const char *detail) {
  struct attachment *a = find_partly_done(call);
  if (a != NULL) a->type->respond_interrupted(a, r, detail);
  return a != NULL;
}

struct slice api_call_explain_cost(const struct api_call *call) {
  for (struct attachment *a = call->attachments; a != NULL; a = a->next)
    if (a->type->explain_cost != NULL) return a->type->explain_cost(a);
  return (struct slice){0};
}

size_t api_call_bytes(const struct api_call *call) {
  size_t bytes = call->body.capacity + call->shared_bytes + (call->job != NULL ? call->job->bytes : 0);
  for (struct attachment *a = call->attachments; a != NULL; a = a->next) bytes += a->bytes;
  return bytes;
}
