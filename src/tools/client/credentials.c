#include "client/credentials.h"

#include "client/reply.h"
#include "disk/files.h"
#include "disk/secret.h"
#include "terminal/options.h"
#include "terminal/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TURN_MS = 1000 };

/* ---- The token ---- */

/* Copies the token without the space around it. False: it is none. */
static bool copy_token(const char *text, char token[HTTP_TOKEN_BYTES_MAX + 1]) {
  text += strspn(text, " \t");
  const size_t n = strspn(text, HTTP_TOKEN_CHARACTERS);
  if (n == 0 || n > HTTP_TOKEN_BYTES_MAX || text[n + strspn(text + n, " \t\r\n")] != '\0') return false;
  memcpy(token, text, n);
  token[n] = '\0';
  return true;
}

/* False: `why` gets the end of a sentence about the file. */
static bool read_token(const char *path, char token[HTTP_TOKEN_BYTES_MAX + 1], struct bytes *why) {
  struct text_file file;
  struct stat about;
  struct bytes text = {0};
  if (!text_file_open(&file, path, NULL) || fstat(file.fd, &about) != 0) {
    bytes_printf(why, "cannot be read: %s", strerror(errno));
  } else if ((about.st_mode & S_IROTH) != 0 && strcmp(path, "-") != 0 && !secret_is_mounted(path, file.fd)) {
    bytes_append_string(why, "is readable by all users of this host: restrict it with 'chmod 600'");
  } else {
    /* Only the first line counts, so a terminal need not end its input. */
    while (text.n <= HTTP_TOKEN_BYTES_MAX && strchr(bytes_text(&text), '\n') == NULL &&
           text_file_read(&file, &text))
      continue;
    const size_t line_n = strcspn(bytes_text(&text), "\n");
    text.data[line_n] = '\0';
    if (file.error != 0)
      text_file_explain(&file, NULL, why);
    else if (!copy_token((const char *)text.data, token))
      bytes_append_string(
          why, "has no valid token in its first line: a token has only letters, digits and -._~+/=");
    explicit_bzero(text.data, text.n);
  }
  bytes_close(&text);
  text_file_close(&file);
  return why->n == 0;
}

/* A token that was made elsewhere can look like a relative path, so such a name is not shown either. */
static bool may_be_token(const char *path) {
  const size_t n = strspn(path, HTTP_TOKEN_CHARACTERS);
  return n >= HTTP_TOKEN_BYTES_MIN && path[n] == '\0' && strchr("/.", path[0]) == NULL &&
         access(path, F_OK) != 0;
}

bool credentials_read_token(const char *path, char token[HTTP_TOKEN_BYTES_MAX + 1], struct bytes *why) {
  struct bytes fault = {0};
  if (read_token(path, token, &fault)) return true;
  if (may_be_token(path)) {
    bytes_append_string(why, "... is not a file, and looks like a token instead of a path: write the token "
                             "to a file, and give that file's path");
  } else {
    options_show(path, why);
    bytes_printf(why, " %s", bytes_text(&fault));
  }
  bytes_close(&fault);
  return false;
}

/* False: the environment has no token. */
static bool take_token(struct credentials *credentials) {
  const char *given = getenv("CORACLE_TOKEN"), *path = getenv("CORACLE_TOKEN_FILE");
  char token[HTTP_TOKEN_BYTES_MAX + 1] = "";
  struct bytes why = {0};
  const bool is_given = given != NULL && *given != '\0';
  if (!is_given && (path == NULL || *path == '\0')) return false;
  if (is_given && !copy_token(given, token)) {
    bytes_append_string(&why,
                        "CORACLE_TOKEN is not a valid token: a token has only letters, digits and -._~+/=");
  } else if (!is_given) {
    struct bytes fault = {0};
    if (!credentials_read_token(path, token, &fault))
      bytes_printf(&why, "CORACLE_TOKEN_FILE=%s", bytes_text(&fault));
    bytes_close(&fault);
  }
  snprintf(credentials->fault, sizeof credentials->fault, "%s", bytes_text(&why));
  snprintf(credentials->authorization, sizeof credentials->authorization, "Bearer %s", token);
  snprintf(credentials->advice, sizeof credentials->advice,
           "The request used the token from CORACLE_TOKEN%s.", is_given ? "" : "_FILE");
  explicit_bzero(token, sizeof token);
  bytes_close(&why);
  return true;
}

/* ---- The secret ---- */

/* Takes a secret if the file is there. What hinders it is the advice. */
static void take_secret(struct credentials *credentials, const char *path, bool is_wanted) {
  uint8_t secret[SECRET_FILE_BYTES];
  char why[CREDENTIALS_TEXT_MAX - 100] = "";
  struct stat about;
  if (access(path, R_OK) != 0 && errno == EACCES) {
    struct bytes shown = {0};
    options_show(path, &shown);
    snprintf(credentials->advice, sizeof credentials->advice,
             "this command needs a token or the cluster secret, and you may not read %s: use sudo, or set "
             "CORACLE_TOKEN",
             bytes_text(&shown));
    bytes_close(&shown);
    return;
  }
  int error = secret_read(path, secret, why, sizeof why);
  /* A file that belongs to the user of the node is refused to root, since another user can change it. */
  if (error == CORACLE_EMALFORMED && geteuid() == 0 && stat(path, &about) == 0 && about.st_uid != 0 &&
      seteuid(about.st_uid) == 0) {
    error = secret_read(path, secret, why, sizeof why);
    if (seteuid(0) != 0) error = CORACLE_EIO;
  }
  if (error == 0)
    http_proof_key(secret, credentials->keys[credentials->keys_n++]);
  else if (error != CORACLE_ENOTFOUND || is_wanted)
    snprintf(credentials->advice, sizeof credentials->advice,
             "this command needs a token (set CORACLE_TOKEN) or the cluster secret: %s", why);
  explicit_bzero(secret, sizeof secret);
}

void credentials_open(struct credentials *credentials, const char *secret_file) {
  *credentials = (struct credentials){0};
  if (take_token(credentials)) return;
  if (secret_file != NULL) {
    take_secret(credentials, secret_file, true);
  } else {
    char *own = files_default_path("XDG_CONFIG_HOME", "/.config", "/secret");
    take_secret(credentials, "/etc/coracle/secret", false);
    if (own != NULL) take_secret(credentials, own, false);
    free(own);
  }
  options_hide_tokens(credentials->advice);
  if (credentials->advice[0] != '\0') return;
  snprintf(credentials->advice, sizeof credentials->advice, "%s",
           credentials->keys_n > 0
               ? "this command needs a token or the cluster secret, and the secret on this host does not "
                 "match the cluster's: set CORACLE_TOKEN, or give the right file with --secret-file"
               : "this command needs a token: set CORACLE_TOKEN, or run the command on a host that has the "
                 "cluster secret");
}

/* ---- Requests ---- */

static void exchange(struct http_client *http, const struct http_client_call *call,
                     struct http_client_reply *reply) {
  http_client_start(http, call, reply);
  while (!http_client_turn(http, NULL, 0, TURN_MS)) continue;
}

/* Sends the request with a proof for the nonce of the last reply, and where another secret was wanted once
 * more with the next. */
static void ask_with_proof(struct credentials *credentials, struct http_client *http,
                           const struct http_client_call *call, struct http_client_reply *reply) {
  const bool is_upload = call->stream != NULL && call->stream->type != NULL;
  char proof[HTTP_PROOF_TEXT_BYTES], digest[HTTP_PROOF_TEXT_BYTES],
      claim[HTTP_CLIENT_NONCE_MAX + sizeof digest],
      authorization[sizeof HTTP_PROOF_SCHEME + sizeof claim + sizeof proof];
  struct http_client_call proven = *call;
  struct http_url url;
  proven.authorization = authorization;
  http_proof_digest(slice_of(call->json != NULL ? call->json : ""), digest);
  for (size_t i = 0; i < credentials->keys_n && reply->nonce[0] != '\0'; i++) {
    if (http_url_parse(call->url, &url) != 0) return;
    snprintf(claim, sizeof claim, "%s%s%s", reply->nonce, is_upload ? "" : ".", is_upload ? "" : digest);
    http_proof(credentials->keys[credentials->key_at], slice_of(call->method), url.target, slice_of(claim),
               proof);
    snprintf(authorization, sizeof authorization, HTTP_PROOF_SCHEME " %s:%s", claim, proof);
    exchange(http, &proven, reply);
    if (reply->status == 0) return;
    credentials->is_proven = reply->nonce[0] == '\0';
    if (!credentials->is_proven) credentials->key_at = (credentials->key_at + 1) % credentials->keys_n;
  }
}

/* Gets a nonce with a request that needs the highest right. The reply has none if the node wants no
 * credentials. */
static void get_nonce(struct credentials *credentials, struct http_client *http,
                      const struct http_client_call *call, struct http_client_reply *reply) {
  struct http_client_call probe = {.method = "GET", .timeout_ms = call->timeout_ms};
  struct http_url url;
  struct bytes text = {0};
  char node[HTTP_NODE_MAX];
  if (http_url_parse(call->url, &url) != 0) return;
  http_node_of(&url, node);
  http_node_url(node, "/v1/tokens", &text);
  probe.url = (const char *)text.data;
  exchange(http, &probe, reply);
  if (call->stream != NULL && !credentials->is_proven && reply->nonce[0] != '\0') {
    ask_with_proof(credentials, http, &probe, reply); /* finds the right secret */
    if (credentials->is_proven) exchange(http, &probe, reply);
  }
  bytes_close(&text);
}

/* Asks a node of another host once, without the token, whether it takes requests without TLS. False: it does
 * not, and the reply says so; or it does not answer. */
static bool takes_token(struct credentials *credentials, struct http_client *http,
                        const struct http_client_call *call, struct http_client_reply *reply) {
  struct http_client_call probe = {.method = "HEAD", .timeout_ms = call->timeout_ms};
  struct http_url url;
  struct bytes text = {0};
  char node[HTTP_NODE_MAX];
  if (http_url_parse(call->url, &url) != 0 || url.is_encrypted || http_url_is_loopback(&url)) return true;
  http_node_of(&url, node);
  if (strcmp(node, credentials->unencrypted) == 0) return true;
  http_node_url(node, "/openapi.json", &text); /* for everybody, whatever the cluster's tokens are */
  probe.url = (const char *)text.data;
  exchange(http, &probe, reply);
  const bool is_refused = reply->status == 403;
  if (is_refused) { /* only the answer to a GET says why */
    probe.method = "GET";
    exchange(http, &probe, reply);
  }
  bytes_close(&text);
  if (is_refused || reply->status == 0) return false;
  memcpy(credentials->unencrypted, node, sizeof node);
  return true;
}

/* A node names an https:// URL only if it speaks TLS itself, and was not asked through a proxy. */
static bool demands_tls(const struct http_client_reply *reply) {
  if (reply->status != 403 || !reply_has_error_code(reply, "https_required")) return false;
  struct bytes detail = {0};
  const bool demands = strstr(string_of(reply_json(reply), "detail", &detail), "https://") != NULL;
  bytes_close(&detail);
  return demands;
}

static void ask(struct credentials *credentials, struct http_client *http,
                const struct http_client_call *call, struct http_client_reply *reply) {
  const bool is_upload = call->stream != NULL && call->stream->type != NULL;
  /* The body of an upload may be readable once only. And where a node has wanted credentials, some requests
   * are answered without, but not in full. */
  const bool gets_nonce = credentials->keys_n > 0 && (is_upload || credentials->is_needed);
  struct http_client_call with_token = *call;
  if (credentials->fault[0] != '\0') {
    http_client_reply_close(reply);
    snprintf(reply->error, sizeof reply->error, "%s", credentials->fault);
    return;
  }
  if (credentials->authorization[0] != '\0') {
    with_token.authorization = credentials->authorization;
    if (takes_token(credentials, http, call, reply)) exchange(http, &with_token, reply);
    return;
  }
  if (gets_nonce) {
    get_nonce(credentials, http, call, reply);
    if (reply->status == 0 || demands_tls(reply)) return;
  }
  if (!gets_nonce || reply->nonce[0] == '\0') exchange(http, call, reply);
  credentials->is_needed = reply->nonce[0] != '\0';
  if (credentials->is_needed && (!is_upload || credentials->is_proven))
    ask_with_proof(credentials, http, call, reply);
}

void credentials_ask(struct credentials *credentials, struct http_client *http,
                     const struct http_client_call *call, struct http_client_reply *reply) {
  struct http_url url;
  const bool is_plain = http_url_parse(call->url, &url) == 0 && !url.is_encrypted;
  if (!is_plain || strcmp(url.authority, credentials->encrypted) != 0) {
    ask(credentials, http, call, reply);
    if (!is_plain || !demands_tls(reply)) return;
    snprintf(credentials->encrypted, sizeof credentials->encrypted, "%s", url.authority);
  }
  struct http_client_call with_tls = *call;
  struct bytes text = {0};
  bytes_printf(&text, "https%s", call->url + strlen("http"));
  with_tls.url = bytes_text(&text);
  ask(credentials, http, &with_tls, reply);
  bytes_close(&text);
}
