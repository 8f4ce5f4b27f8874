/* A path names a document with "7" and with 7. Where a strict schema gives the id one type, a filter does
 * too. Otherwise {"id": {"notIn": ["7"]}} would match every document of a table with integer ids. */
#ifndef CORACLE_TABLES_ID_OPERANDS_H
#define CORACLE_TABLES_ID_OPERANDS_H

#include "filter/query.h"
#include "schema/schema.h"

/* Returns JSON_NUMBER or JSON_STRING if the schema allows only such ids, and otherwise JSON_NULL. */
enum json_type id_operands_wanted_type(const struct schema *, size_t *budget);
/* Returns true if this operand of a condition on the id spells an integer, but finds no id of that type. */
bool id_operand_lacks_type(const struct condition *, size_t operand, enum json_type);
/* Lets such an operand find those ids. The caller then calls condition_refresh(). */
void id_operand_convert(struct condition *, size_t operand);
/* Takes that back. */
void id_operand_restore(struct condition *, size_t operand);

#endif
