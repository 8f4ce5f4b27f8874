/* CSV options of `coracle csv` and `coracle import`. `type` must have the field `struct csv_options csv`. */
#ifndef CORACLE_CMD_CSV_OPTIONS_H
#define CORACLE_CMD_CSV_OPTIONS_H

#include "csv/csv.h"
#include "terminal/options.h"
#include "terminal/text_file.h"

#define CSV_OPTIONS(type)                                                                                    \
  {                                                                                                          \
      TEXT_OPTION("text", "COLUMN,...", offsetof(type, csv.text)),                                           \
      .initial_help = "none",                                                                                \
      .max = 64 * 1024,                                                                                      \
      .is_list = true,                                                                                       \
      .help = "Columns to keep as text although they contain numbers. A column with leading zeros, like "    \
              "01067, stays text anyway. #3 means the third column.",                                        \
  },                                                                                                         \
      {                                                                                                      \
          TEXT_OPTION("numbers", "COLUMN,...", offsetof(type, csv.numbers)),                                 \
          .initial_help = "the columns that contain only numbers are read as numbers",                       \
          .max = 64 * 1024,                                                                                  \
          .is_list = true,                                                                                   \
          .help = "Columns to read as numbers although they contain a symbol, as in $9.50 or 12%, which is " \
                  "dropped. Ids become numbers if all are integers.",                                        \
      },                                                                                                     \
      {                                                                                                      \
          TEXT_OPTION("skip", "COLUMN,...", offsetof(type, csv.skip)),                                       \
          .is_list = true,                                                                                   \
          .initial_help = "none",                                                                            \
          .max = 64 * 1024,                                                                                  \
          .help = "Columns to leave out. An import also takes top-level fields of JSON.",                    \
      },                                                                                                     \
      {                                                                                                      \
          TEXT_OPTION("rename", "COLUMN=FIELD,...", offsetof(type, csv.rename)),                             \
          .is_list = true,                                                                                   \
          .initial_help = "none",                                                                            \
          .max = 64 * 1024,                                                                                  \
          .help = "Columns to store under other names. An import also takes top-level fields of JSON.",      \
      },                                                                                                     \
      {                                                                                                      \
          TEXT_OPTION("missing", "WORD,...", offsetof(type, csv.missing)),                                   \
          .is_list = true,                                                                                   \
          .initial_help = "none",                                                                            \
          .max = 256,                                                                                        \
          .help = "Words that mean \"no value\" in columns of numbers or booleans, such as N/A. Such cells " \
                  "are omitted from the documents.",                                                         \
      },                                                                                                     \
      {                                                                                                      \
          TEXT_OPTION("null", "WORD", offsetof(type, csv.null)),                                             \
          .initial_help = "none",                                                                            \
          .max = 256,                                                                                        \
          .help = "The word that means \"no value\" in all columns, such as MySQL's NULL. Such cells are "   \
                  "omitted from the documents, unless they are in quotes.",                                  \
      },                                                                                                     \
      {                                                                                                      \
          NUMBER_OPTION("last", "LINE", offsetof(type, csv.last)),                                           \
          .last_counts = true,                                                                               \
          .initial_help = "the last line of the file",                                                       \
          .min = 1,                                                                                          \
          .max = UINT32_MAX,                                                                                 \
          .help = "The number of the last line to read from the CSV file. Lines below it, such as totals, "  \
                  "are ignored.",                                                                            \
      },                                                                                                     \
      {                                                                                                      \
          CHOICE_OPTION("decimal", offsetof(type, csv.decimal)),                                             \
          .last_counts = true,                                                                               \
          .choices = CSV_DECIMALS,                                                                           \
          .initial = "auto",                                                                                 \
          .help = "The decimal separator: a comma as in 1.234,50, or a point as in 1,234.50.",               \
      },                                                                                                     \
      {                                                                                                      \
          CHOICE_OPTION("separator", offsetof(type, csv.separator)),                                         \
          .last_counts = true,                                                                               \
          .choices = CSV_SEPARATORS,                                                                         \
          .initial = "auto",                                                                                 \
          .help = "The character that separates columns.",                                                   \
      },                                                                                                     \
      {                                                                                                      \
          CHOICE_OPTION("quotes", offsetof(type, csv.quotes)),                                               \
          .last_counts = true,                                                                               \
          .choices = CSV_QUOTES,                                                                             \
          .initial = "auto",                                                                                 \
          .help = "How cells are quoted. With double, a cell may be enclosed in double quotes. With none, "  \
                  "quotes are ordinary characters, and each line is a row. auto means double, but asks if "  \
                  "stray quotes might swallow rows.",                                                        \
      },                                                                                                     \
      {                                                                                                      \
          CHOICE_OPTION("escapes", offsetof(type, csv.escapes)),                                             \
          .last_counts = true,                                                                               \
          .choices = CSV_ESCAPES,                                                                            \
          .initial = "auto",                                                                                 \
          .help = "With backslash, a backslash escapes the next character, as in the files of MySQL. "       \
                  "auto means none, but an import with a schema may detect escapes, or ask.",                \
      },                                                                                                     \
      {                                                                                                      \
          FLAG_OPTION("exported", offsetof(type, csv.exported)),                                             \
          .help = "Read the file as a CSV export from Coracle: restore each cell's original JSON type, and " \
                  "remove the leading apostrophe that the export adds to keep spreadsheets from changing a " \
                  "value.",                                                                                  \
      },                                                                                                     \
      {                                                                                                      \
          CHOICE_OPTION("short", offsetof(type, csv.short_rows)),                                            \
          .last_counts = true,                                                                               \
          .choices = CSV_SHORTS,                                                                             \
          .initial = "refuse",                                                                               \
          .help = "Whether a row may have fewer cells than there are columns. The missing cells at the end " \
                  "of the row count as empty.",                                                              \
      },                                                                                                     \
      {                                                                                                      \
          NUMBER_OPTION("header", "LINE", offsetof(type, csv.header)),                                       \
          .last_counts = true,                                                                               \
          .initial_help = "the first line of the file, after any title lines",                               \
          .min = 1,                                                                                          \
          .max = UINT32_MAX,                                                                                 \
          .help = "The number of the line with the column names. Lines above it are ignored.",               \
      },                                                                                                     \
      {                                                                                                      \
          TEXT_OPTION("columns", "NAME,...", offsetof(type, csv.columns)),                                   \
          .initial_help = "the names in the file's header",                                                  \
          .max = 64 * 1024,                                                                                  \
          .last_counts = true,                                                                               \
          .help = "The names of the columns, for a file without a header. With --header, they replace the "  \
                  "names in that line.",                                                                     \
      },                                                                                                     \
  {                                                                                                          \
    ENCODING_OPTION(offsetof(type, csv.encoding), "The file's")                                              \
  }

#endif
