/* Validates a request's query parameters against the tables of its route (api/route.h), and reads their
 * values. The values stay in the request, so they are available wherever x->request is. */
#ifndef CORACLE_API_PARAMETERS_H
#define CORACLE_API_PARAMETERS_H

#include "api/exchange.h"

enum { EXPIRES_IN_MAX_S = 315360000 };
#define EXPIRES_IN_ALLOWED "a whole number of seconds from 1 to 315360000 (ten years)"

/* Parameter tables that many routes share. api/ applies these parameters, so endpoints need not read them. */
extern const struct parameter staleness_parameters[], revision_parameters[], wait_parameters[],
    expiry_parameters[], timestamp_parameters[];

/* Validates all query parameters, and fills in x->consistency. */
bool parameters_check(struct exchange *);
const struct parameter *parameter_find(const struct parameter *table, struct slice name);
/* Returns true if a table of the request's route has a row of exactly this name. */
bool parameter_is_of_route(const struct exchange *, struct slice name);

/* Returns a parameter's value; .at is NULL if the request does not have the parameter. */
static inline struct slice parameter_text(const struct exchange *x, const char *name) {
  return x->request->parameters_n > 0 ? http_request_parameter(x->request, name) : (struct slice){0};
}
static inline bool parameter_is_given(const struct exchange *x, const char *name) {
  return parameter_text(x, name).at != NULL;
}
/* Returns true for an import that only looks documents up, or for a dry run of NDJSON. It needs no right to
 * write, and no space. */
bool request_only_reads(const struct exchange *);
static inline bool parameter_equals(const struct exchange *x, const char *name, const char *value) {
  return slice_is(parameter_text(x, name), value);
}
/* Returns the value of a numeric parameter, or `fallback` if the request does not have it. */
uint64_t parameter_number(const struct exchange *, const char *name, uint64_t fallback);
/* Returns a command's `lasts_ms` for ?expires_in= and ?renew=, or 0 if the request has neither. */
uint64_t parameter_ttl_ms(const struct exchange *);
/* Parses a time to live in seconds from a request body or a backup. Returns false if it is out of range. */
bool parse_ttl_seconds(struct slice seconds, uint64_t *ttl_ms);
/* Like parameter_ttl_ms(), for the JSON values of a transaction's fields; a missing one has .at == NULL.
 * Returns NULL, or an error message. */
const char *parse_expiry_fields(struct slice expires_in, struct slice renew, uint64_t *lasts_ms);

/* Rejects the request because a parameter has an invalid value. `allowed` describes the valid values. */
bool parameter_reject_value(const struct exchange *, struct slice name, struct slice value,
                            const char *allowed);
/* Returns the route's parameter of which `name` is probably a misspelling, or NULL. */
const char *parameter_similar_name(const struct exchange *, struct slice name, struct slice value);
/* Rejects the request for an unknown parameter. The message suggests a similar name if there is one, and
 * gives `advice`. If that is NULL, it lists the route's parameters. */
bool parameter_reject_unknown(const struct exchange *, struct slice name, struct slice value,
                              const char *advice);

#endif
