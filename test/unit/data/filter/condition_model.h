/* Conditions in the simplest way there is: on a tree of the document, made by jansson, with numbers as
 * doubles. (A file of its own because json/text.h and jansson.h have names in common.) */
#ifndef TEST_CONDITION_MODEL_H
#define TEST_CONDITION_MODEL_H

#include <stdbool.h>

/* `path` has names and indexes of one letter, with dots between them. */
bool model_holds(const char *document, const char *path, const char *name, const char *operand);

#endif
