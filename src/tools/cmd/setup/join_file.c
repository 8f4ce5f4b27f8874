/* The join file has all that another host needs: the secret, the authority, and the settings that nodes
 * share.
 *
 * Between its first and last line it is base64, so that it survives terminals, editors and mail. The content
 * is a checksum and one text for each of `parts`, each with a NUL. */
#include "cmd/setup/setup.h"
#include "terminal/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define FIRST_LINE "-----BEGIN CORACLE JOIN FILE-----"
#define LAST_LINE "-----END CORACLE JOIN FILE-----"
#define REMEDY "make a new one with 'sudo coracle setup --invite' on a host of the cluster"

enum { CHECKSUM_BYTES = 16, LINE_BYTES = 48, PARTS_N = 4, BASE64 = sodium_base64_VARIANT_ORIGINAL };

static const enum setup_file_kind parts[PARTS_N] = {FILE_SECRET, FILE_AUTHORITY, FILE_CA, FILE_SETTINGS};

static void copy_shared_settings(struct bytes *from, struct bytes *to) {
  static const char *const names[] = {"CORACLE_EXPECT", "CORACLE_HEARTBEAT_MS", "CORACLE_ELECTION_TIMEOUT_MS",
                                      "CORACLE_MAX_DOCUMENT_BYTES", "CORACLE_CORS_ORIGIN"};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    setting_set(to, names[i], SETTING(from, names[i]));
}

static void checksum_of(const struct bytes *content, uint8_t checksum[CHECKSUM_BYTES]) {
  crypto_generichash(checksum, CHECKSUM_BYTES, content->data + CHECKSUM_BYTES, content->n - CHECKSUM_BYTES,
                     NULL, 0);
}

bool join_file_print(struct setup *setup) {
  struct setup_file *settings = &setup->files[FILE_SETTINGS];
  if (!setup->is_repeated)
    return setup_fail("this host has no cluster that 'coracle setup' has made: run --invite on a host of "
                      "such a cluster, or create one with 'coracle setup HOST...'");
  for (size_t i = 0; i < PARTS_N; i++)
    if (setup->files[parts[i]].found.n == 0)
      return setup_fail("%s is missing or empty: run --invite on another host of the cluster",
                        setup->files[parts[i]].path);
  struct stat output;
  if (fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode) && fchmod(STDOUT_FILENO, 0600) != 0)
    return setup_fail("cannot make the output file private (%s): write it elsewhere, or into a pipe",
                      strerror(errno));

  settings->planned.n = 0;
  setting_set(&settings->planned, "CORACLE_PEERS", SETTING(&settings->found, "CORACLE_PEERS"));
  copy_shared_settings(&settings->found, &settings->planned);
  struct bytes content = {0};
  bytes_append(&content, (uint8_t[CHECKSUM_BYTES]){0}, CHECKSUM_BYTES);
  for (size_t i = 0; i < PARTS_N; i++) {
    const char *text = bytes_text(&setup->files[parts[i]].planned);
    bytes_append(&content, text, strlen(text) + 1);
  }
  checksum_of(&content, content.data);

  char line[2 * LINE_BYTES];
  puts("This file gives full access to a Coracle cluster. Use it with: sudo coracle setup --join "
       "FILE\n" FIRST_LINE);
  for (size_t at = 0; at < content.n; at += LINE_BYTES)
    puts(sodium_bin2base64(line, sizeof line, content.data + at, smaller_of(LINE_BYTES, content.n - at),
                           BASE64));
  puts(LAST_LINE);
  bytes_close(&content);
  return true;
}

/* Returns NULL, or what is wrong with the text. */
static const char *decode(struct bytes *text, struct bytes *content) {
  if (text->n == 0) return "is empty";

  const char *first = strstr(bytes_text(text), FIRST_LINE);
  if (first == NULL) return "lacks the line " FIRST_LINE;
  first += strlen(FIRST_LINE);
  const char *last = strstr(first, LAST_LINE);
  if (last == NULL) return "is cut off";
  if (strstr(last, FIRST_LINE) != NULL) return "consists of several join files";
  if (sodium_base642bin(bytes_reserve(content, text->n), text->n, first, (size_t)(last - first), " \t\r\n",
                        &content->n, NULL, BASE64) != 0 ||
      content->n <= CHECKSUM_BYTES)
    return "is damaged";
  uint8_t checksum[CHECKSUM_BYTES];
  size_t parts_n = 0;
  checksum_of(content, checksum);
  for (size_t i = CHECKSUM_BYTES; i < content->n; i++) parts_n += content->data[i] == '\0';
  if (memcmp(checksum, content->data, CHECKSUM_BYTES) != 0 || parts_n < PARTS_N) return "is damaged";
  return NULL;
}

static bool take_parts(struct setup *setup, const char *part) {
  struct bytes settings = {0};
  for (size_t i = 0; i < PARTS_N; i++, part += strlen(part) + 1) {
    struct bytes *to = parts[i] == FILE_SETTINGS ? &settings : &setup->files[parts[i]].planned;
    to->n = 0;
    bytes_append_string(to, part);
  }
  copy_shared_settings(&settings, &setup->files[FILE_SETTINGS].planned);
  const bool has_hosts = hosts_add_peers(setup, SETTING(&settings, "CORACLE_PEERS"));
  bytes_close(&settings);
  return has_hosts;
}

bool join_file_read(struct setup *setup) {
  enum { TEXT_BYTES_MAX = 1 << 20 };
  struct bytes text = {0}, content = {0};
  const bool is_input = strcmp(setup->options.join, "-") == 0;
  if (is_input && isatty(STDIN_FILENO)) fputs("Paste the join file, and then press Ctrl-D.\n", stderr);
  struct text_file file;
  text_file_open(&file, setup->options.join, NULL);
  /* The file may be a mail in any encoding, since only its lines of ASCII count. */
  while (!file.has_ended && text.n <= TEXT_BYTES_MAX) text_file_read(&file, &text);
  const int error = text.n > TEXT_BYTES_MAX ? EFBIG : file.error;
  text_file_close(&file);
  const char *fault = decode(&text, &content);
  bool is_read = false;
  if (error != 0) /* The name is not shown, since the user may have given the content in its place. */
    setup_fail("cannot read the join file: %s. Give --join a file's name, or - for standard input",
               strerror(error));
  else if (fault != NULL)
    setup_fail("the join file %s: " REMEDY, fault);
  else
    is_read = take_parts(setup, (const char *)content.data + CHECKSUM_BYTES);
  bytes_close(&text);
  bytes_close(&content);
  return is_read;
}
