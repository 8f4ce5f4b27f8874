/* URLs, and nodes as people name them: what is understood is written in a form that means the same. */
#include "fuzz.h"

#include "client/http_url.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  static const char *const starts[] = {"", "http://", "https://", "https://a.test:8001", "[::1]:8001"};
  struct fuzz_input in = {data, data + n};
  struct http_url url, again;
  struct bytes text = {0}, written = {0};
  char node[HTTP_NODE_MAX], same[HTTP_NODE_MAX];
  bytes_append_string(&text, starts[fuzz_byte(&in) % 5]);
  bytes_append(&text, in.at, (size_t)(in.end - in.at));
  bytes_append(&text, "", 1);

  if (http_node_read((const char *)text.data, node)) {
    FUZZ_CHECK(http_node_read(node, same) && strcmp(node, same) == 0);
    http_node_url(node, "/livez", &written);
    FUZZ_CHECK(http_url_parse((const char *)written.data, &url) == 0 && slice_is(url.target, "/livez"));
    http_node_of(&url, same);
    FUZZ_CHECK(strcmp(node, same) == 0);
    FUZZ_CHECK(http_node_may_lead_to(node, node));
  }
  if (http_url_parse((const char *)text.data, &url) == 0) {
    FUZZ_CHECK(url.host[0] != '\0' && url.port[0] != '\0' && strchr(url.authority, '/') == NULL);
    http_node_of(&url, node);
    http_node_url(node, "/", &written);
    FUZZ_CHECK(http_url_parse((const char *)written.data, &again) == 0);
    FUZZ_CHECK(again.is_encrypted == url.is_encrypted && strcmp(again.host, url.host) == 0 &&
               strcmp(again.port, url.port) == 0);
  }
  bytes_close(&text);
  bytes_close(&written);
  return 0;
}
