/* Decodes the file in steps. A file in UTF-8 is only checked, and needs no copy. */
#include "csv/internal.h"

enum {
  STEP_BYTES = 16 * 1024,
  BYTE_UNITS = 2, /* budget units per byte */
};

static void refuse_file(struct csv *csv) {
  const struct text_decoder *decoder = &csv->check->decoder;
  struct csv_question *question = csv_ask(csv, 0, "%s", "");
  text_decoder_explain(decoder, csv->options.is_request ? "charset=NAME in Content-Type" : "--encoding=NAME",
                       &question->sentence);
  if (!text_decoder_needs_name(decoder)) return;
  question->line = decoder->line_ends_n + 1;
  csv_offer(question, "encoding", CSV_ASKS, slice_of("NAME"), "the file has this encoding");
}

void csv_decode_piece(struct csv *csv, size_t *budget) {
  struct csv_check *check = csv->check;
  struct text_decoder *decoder = &check->decoder;
  const size_t left = check->file.n - check->decoded_n, n = smaller_of(left, STEP_BYTES);
  struct slice rest = {check->file.at + check->decoded_n, n};
  const struct slice piece = text_decode(decoder, &rest, n == left);
  check->decoded_n += n - rest.n;
  budget_spend(budget, BYTE_UNITS * n);

  if (decoder->is_converted) {
    bytes_append_slice(&csv->decoded, piece);
    csv->text = csv->decoded.n > 0 ? slice_of_bytes(&csv->decoded) : slice_of("");
  } else {
    if (csv->text.at == NULL) csv->text.at = piece.at;
    csv->text.n += piece.n;
  }

  if (decoder->fault != TEXT_FINE) {
    refuse_file(csv);
    check->stage = CSV_DONE;
  } else if (n == left) {
    bytes_append_string(&csv->encoding, decoder->encoding);
    check->stage = CSV_FINDING_SEPARATOR;
  }
}
