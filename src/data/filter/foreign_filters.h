/* Recognizes a filter that is written as for another system, such as price>20, price[gt]=20, price__gt=20 or
 * price=gt.20. Coracle never runs such a filter; the node and the commands only show its own form. */
#ifndef CORACLE_FILTER_FOREIGN_FILTERS_H
#define CORACLE_FILTER_FOREIGN_FILTERS_H

#include "base/bytes.h"

enum foreign_filter {
  FOREIGN_FILTER_NONE,       /* the parameter does not look like such a filter */
  FOREIGN_FILTER_TRANSLATED, /* Coracle has a filter of the same meaning */
  FOREIGN_FILTER_UNCLEAR,    /* it looks like one, but its meaning is not certain */
};

struct filter_output {
  struct bytes *text;                           /* not owned */
  void (*append)(struct bytes *, struct slice); /* writes a field or a value, and may encode it for a URL */
};

/* If the filter can be translated, appends FIELD:OPERATOR=VALUE. */
enum foreign_filter foreign_filter_translate(struct slice name, struct slice value, struct filter_output out);
enum foreign_filter foreign_filter_kind(struct slice name, struct slice value);
/* Appends the filters for PocketBase's filter=(price>20 && name='Oar'). Returns false if the expression is
 * anything but comparisons with constants, joined by &&. It may then have appended a part. */
bool foreign_filter_translate_expression(struct slice expression, struct filter_output out);
/* Returns true for a name of Coracle's own form, such as price:gt, but not for time>10:30. */
bool filter_name_has_operator(struct slice name);

#endif
