/* Goal: a node that issues its own certificate always has a valid one, and replaces it only when it must.
 * Method: the node's look at its authority, every five days for a year. */
#include "tls/tls.h"

#include <time.h>

#include "unit.h"

enum { DAY_S = 24 * 60 * 60 };

TEST(a_year_has_twelve_renewals) {
  const int64_t start = time(NULL);
  char why[TLS_WHY_BYTES];
  struct bytes pem = {0};
  assert_true(tls_authority_create(start, &pem, why));
  const struct tls_text authority = {"authority.key", slice_of_bytes(&pem)};
  struct tls_identity *current = tls_identity_issue(&authority, "db1", start, why);
  int renewals = 0;
  for (int64_t day = 0; day <= 360; day += 5) {
    const int64_t now = start + day * DAY_S;
    struct tls_identity *found = tls_identity_issue(&authority, "db1", now, why);
    if (tls_identity_equal(found, current)) {
      tls_identity_free(found);
    } else {
      assert_true(tls_identity_may_replace(found, current, authority.file, "db1", now, why));
      tls_identity_free(current);
      current = found;
      renewals++;
    }
    assert_true(tls_identity_from(current) <= now - DAY_S);
    assert_true((tls_identity_until(current) - now) / DAY_S >= 59);
  }
  assert_int_equal(renewals, 12);
  assert_true(tls_identity_is_for(current, "db1") && tls_identity_is_for(current, "coracle"));
  assert_false(tls_identity_is_for(current, "db2"));
  tls_identity_free(current);
  bytes_close(&pem);
}
