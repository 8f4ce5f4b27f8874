/* Goal: GET /metrics is what Prometheus reads, whatever it says that it accepts. Requests are counted by
 * their route and not by their path, so clients cannot make it longer. Text of users is escaped. */
#include <stdio.h>

#include "api_client.h"
#include "unit.h"

#define DOCUMENT_PUT "{route=\"/v1/collections/{collection}/{id}\",method=\"PUT\""

static bool has(const struct client *c, const char *text) {
  return strstr(c->body, text) != NULL;
}

TEST(whoever_scrapes_gets_it) {
  static const char *const accepts[] = {
      NULL,
      /* Prometheus 2.42, 2.53 and 3, then with protobuf; vmagent, Telegraf; curl, a browser. */
      "Accept: application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,"
      "text/plain;version=0.0.4;q=0.5,*/*;q=0.1\r\n",
      "Accept: application/openmetrics-text;version=1.0.0;q=0.5,application/openmetrics-text;version=0.0.1;"
      "q=0.4,text/plain;version=0.0.4;q=0.3,*/*;q=0.2\r\n",
      "Accept: application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,"
      "application/openmetrics-text;version=0.0.1;q=0.5,text/plain;version=1.0.0;escaping=allow-utf-8;q=0.4,"
      "text/plain;version=0.0.4;q=0.3,*/*;q=0.2\r\n",
      "Accept: application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited;"
      "q=0.7,text/plain;version=0.0.4;q=0.3\r\n",
      "Accept: text/plain;version=0.0.4;q=1,*/*;q=0.1\r\n",
      "Accept: */*\r\n",
      "Accept: text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8\r\n",
  };
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  for (size_t i = 0; i < sizeof accepts / sizeof *accepts; i++) {
    ask(&c, "GET", "/metrics", accepts[i], NULL);
    assert_int_equal(c.status, 200);
    assert_header(&c, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    assert_true(has(&c, "\n# TYPE coracle_term gauge\ncoracle_term 7\n"));
    assert_true(has(&c, "\ncoracle_has_leader 1\n") && has(&c, "\ncoracle_is_leader 0\n"));
  }
  client_close(&c);
}

TEST(requests_are_counted_by_route) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  struct api_request_counters *requests = api_request_counters_new(c.api);
  c.view.report.requests = requests;
  for (int i = 0; i < 40; i++) {
    char path[64];
    snprintf(path, sizeof path, "/v1/collections/c%d/%d", i, i);
    ask(&c, "PUT", path, JSON, "{}");
    api_record_response_metrics(requests, &c.call, c.status, 1500);
    snprintf(path, sizeof path, "/nowhere/%d", i);
    ask(&c, "GET", path, NULL, NULL);
    api_record_response_metrics(requests, &c.call, c.status, 1);
  }
  ask(&c, "HEAD", "/livez", NULL, NULL);
  api_record_response_metrics(requests, &c.call, c.status, 1);
  ask(&c, "PUT", "/v1/collections/c/x", JSON, "{}");
  api_record_response_metrics(requests, &c.call, 503, 9000000);
  api_record_response_metrics(requests, &c.call, 299, 1); /* a newer leader's */

  ask(&c, "GET", "/metrics", NULL, NULL);
  assert_true(has(&c, "\ncoracle_http_requests_total" DOCUMENT_PUT ",status=\"201\"} 40\n"));
  assert_true(has(&c, "\ncoracle_http_requests_total" DOCUMENT_PUT ",status=\"503\"} 1\n"));
  assert_true(has(&c, "\ncoracle_http_requests_total" DOCUMENT_PUT ",status=\"other\"} 1\n"));
  assert_true(has(&c, "_total{route=\"other\",method=\"other\",status=\"404\"} 40\n"));
  assert_true(has(&c, "_total{route=\"/livez\",method=\"HEAD\",status=\"200\"} 1\n"));
  assert_false(has(&c, "nowhere") || has(&c, "c39"));
  assert_true(has(&c, "\ncoracle_proposals_failed_total 1\n"));
  assert_true(has(&c, "_seconds_bucket" DOCUMENT_PUT ",le=\"0.001\"} 1\n"));
  assert_true(has(&c, "_seconds_bucket" DOCUMENT_PUT ",le=\"0.002\"} 41\n"));
  assert_true(has(&c, "_seconds_bucket" DOCUMENT_PUT ",le=\"8.192\"} 41\n"));
  assert_true(has(&c, "_seconds_bucket" DOCUMENT_PUT ",le=\"+Inf\"} 42\n"));
  assert_true(has(&c, "_seconds_sum" DOCUMENT_PUT "} 9.060001\n"));
  assert_true(has(&c, "_seconds_count" DOCUMENT_PUT "} 42\n"));
  client_close(&c);
  free(requests);
}

TEST(peers_are_told_by_name) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.members[1].name = "b\"\\\xff";
  c.members[1].match_known = c.members[1].up_known = c.members[1].up = c.members[1].contact_known = true;
  c.members[1].match = 12;
  c.members[1].last_contact_ms = 1250;
  c.members[1].voter_state = API_VOTER_STANDS_STILL;
  c.view.report.may_fail_known = true;
  ask(&c, "GET", "/metrics", NULL, NULL);
#define PEER "{peer=\"b\\\"\\\\\xef\xbf\xbd\",id=\"000000000000000b\"}"
  assert_true(has(&c, "\ncoracle_peer_lag_entries" PEER " 5\n"));
  assert_true(has(&c, "\ncoracle_peer_last_contact_seconds" PEER " 1.25\n"));
  assert_true(has(&c, "\ncoracle_peer_up" PEER " 1\n"));
  assert_true(has(&c, "\ncoracle_peer_counts" PEER " 0\n"));
  assert_true(has(&c, "\ncoracle_voters_may_fail 0\n"));
  assert_false(has(&c, "peer=\"a\"") ||
               has(&c, "peer=\"c\"")); /* itself, and one of which nothing is known */
  client_close(&c);
}

/* Of those that came, the first was refused, and the second may still do what it does. */
TEST(rights_are_told) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  struct api_request_counters *requests = api_request_counters_new(c.api);
  c.view.report.requests = requests;
  ask(&c, "GET", "/v1/collections", NULL, NULL);
  api_record_response_metrics(requests, &c.call, c.status, 1);
  ask(&c, "GET", "/metrics", NULL, NULL);
  assert_true(has(&c, "\ncoracle_open 1\n") && has(&c, "\ncoracle_requests_without_token_total 0\n"));
  assert_true(has(&c, "{reason=\"token_needed\"} 0\n") && has(&c, "{reason=\"not_allowed\"} 0\n"));
  assert_false(has(&c, "coracle_token_expires_in_seconds{"));

#define TOKEN_OF(name) "\"token\":\"" name "-0123456789abcdef0123456789abcdef\""
#define WITH(name) "Authorization: Bearer " name "-0123456789abcdef0123456789abcdef\r\n"
  ask(&c, "POST", "/v1/tokens", JSON, "{\"name\":\"ops\",\"may\":\"watch\"," TOKEN_OF("ops") "}");
  ask(&c, "POST", "/v1/tokens", JSON,
      "{\"name\":\"shop\",\"may\":\"write\",\"expires_in\":77," TOKEN_OF("shop") "}");
  ask(&c, "PUT", "/v1/tokens/anyone", JSON, "{\"may\":\"read\"}");
  assert_int_equal(c.status, 200);
  static const struct {
    const char *method, *path, *headers;
    int status;
  } cases[] = {
      {"GET", "/v1/collections", NULL, 200},
      {"GET", "/v1/collections", WITH("none"), 200},
      {"GET", "/v1/collections", WITH("shop"), 200},
      {"GET", "/livez", NULL, 200},
      {"DELETE", "/v1/collections/c", NULL, 401},
      {"DELETE", "/v1/collections/c", WITH("none"), 401},
      {"DELETE", "/v1/collections/c", WITH("ops"), 403},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    ask(&c, cases[i].method, cases[i].path, cases[i].headers, NULL);
    assert_int_equal(c.status, cases[i].status);
    api_record_response_metrics(requests, &c.call, c.status, 1);
  }
  ask(&c, "GET", "/metrics", WITH("ops"), NULL);
  assert_true(has(&c, "\ncoracle_open 0\n") && has(&c, "\ncoracle_requests_without_token_total 2\n"));
  assert_true(has(&c, "{reason=\"token_needed\"} 2\n") && has(&c, "{reason=\"not_allowed\"} 1\n"));
  assert_true(has(&c, "\ncoracle_token_expires_in_seconds{name=\"shop\"} 77\n"));
  assert_false(has(&c, "name=\"ops\""));
  client_close(&c);

  client_open_with(&c, LEADER, (struct api_options){.loopback = true});
  ask(&c, "GET", "/metrics", NULL, NULL);
  assert_true(has(&c, "\ncoracle_open 0\n"));
  client_close(&c);
  free(requests);
}
