/* The options on how a table is read, for `coracle csv` and `coracle import`. `type` is the command's struct
 * of options, and `csv` its struct csv_options. */
#ifndef CORACLE_CMD_TABLE_OPTIONS_H
#define CORACLE_CMD_TABLE_OPTIONS_H

#include "cli/options.h"
#include "csv/csv.h"

#define TABLE_OPTIONS(type)                                                                                  \
  {                                                                                                          \
      .name = "text",                                                                                        \
      .kind = OPTION_TEXT,                                                                                   \
      .offset = offsetof(type, csv.text),                                                                    \
      .value = "COLUMN,...",                                                                                 \
      .initial_help = "none",                                                                                \
      .min = 1,                                                                                              \
      .max = 64 * 1024,                                                                                      \
      .help = "Columns that stay text though they have numbers. Numbers like 01067 make a column text by "   \
              "themselves. #3 is the third column.",                                                         \
  },                                                                                                         \
      {                                                                                                      \
          .name = "numbers",                                                                                 \
          .kind = OPTION_TEXT,                                                                               \
          .offset = offsetof(type, csv.numbers),                                                             \
          .value = "COLUMN,...",                                                                             \
          .initial_help = "those that have nothing else",                                                    \
          .min = 1,                                                                                          \
          .max = 64 * 1024,                                                                                  \
          .help =                                                                                            \
              "Columns of numbers that have a sign beside them, as in $9.50 or 12%, or now and then a word " \
              "instead, such as n/a. The signs and the words are left out.",                                 \
      },                                                                                                     \
      {                                                                                                      \
          .name = "missing",                                                                                 \
          .kind = OPTION_TEXT,                                                                               \
          .offset = offsetof(type, csv.missing),                                                             \
          .value = "WORD,...",                                                                               \
          .initial_help = "none",                                                                            \
          .min = 1,                                                                                          \
          .max = 256,                                                                                        \
          .help = "Words that mean \"no value\" in columns of numbers or booleans, such as N/A. These "      \
                  "cells are "                                                                               \
                  "left out.",                                                                               \
      },                                                                                                     \
      {                                                                                                      \
          .name = "last",                                                                                    \
          .kind = OPTION_NUMBER,                                                                             \
          .offset = offsetof(type, csv.last),                                                                \
          .value = "LINE",                                                                                   \
          .initial_help = "the last one of the file",                                                        \
          .min = 1,                                                                                          \
          .max = UINT32_MAX,                                                                                 \
          .help = "The last line of the table. What stands below it, such as a total, is left out.",         \
      },                                                                                                     \
      {                                                                                                      \
          .name = "decimal",                                                                                 \
          .kind = OPTION_CHOICE,                                                                             \
          .offset = offsetof(type, csv.decimal),                                                             \
          .choices = CSV_DECIMALS,                                                                           \
          .initial = "auto",                                                                                 \
          .help =                                                                                            \
              "What stands before the decimals of numbers: 1.234,50 has a comma there, 1,234.50 a point.",   \
      },                                                                                                     \
      {                                                                                                      \
          .name = "separator",                                                                               \
          .kind = OPTION_CHOICE,                                                                             \
          .offset = offsetof(type, csv.separator),                                                           \
          .choices = CSV_SEPARATORS,                                                                         \
          .initial = "auto",                                                                                 \
          .help = "What stands between two columns.",                                                        \
      },                                                                                                     \
      {                                                                                                      \
          .name = "quotes",                                                                                  \
          .kind = OPTION_CHOICE,                                                                             \
          .offset = offsetof(type, csv.quotes),                                                              \
          .choices = CSV_QUOTES,                                                                             \
          .initial = "auto",                                                                                 \
          .help = "With double, a text may stand in quotes. With none, quotes are part of the text, and "    \
                  "each line "                                                                               \
                  "is a row. auto is double, but asks where quotes may hide rows.",                          \
      },                                                                                                     \
      {                                                                                                      \
          .name = "exported",                                                                                \
          .kind = OPTION_FLAG,                                                                               \
          .offset = offsetof(type, csv.exported),                                                            \
          .help = "Coracle has exported the table. Each cell gets the type that it had, and loses the "      \
                  "apostrophe "                                                                              \
                  "that guards it in a spreadsheet.",                                                        \
      },                                                                                                     \
      {                                                                                                      \
          .name = "short",                                                                                   \
          .kind = OPTION_CHOICE,                                                                             \
          .offset = offsetof(type, csv.short_rows),                                                          \
          .choices = CSV_SHORTS,                                                                             \
          .initial = "refuse",                                                                               \
          .help =                                                                                            \
              "Whether a row may have fewer cells than there are columns. Its last columns are empty then.", \
      },                                                                                                     \
      {                                                                                                      \
          .name = "header",                                                                                  \
          .kind = OPTION_NUMBER,                                                                             \
          .offset = offsetof(type, csv.header),                                                              \
          .value = "LINE",                                                                                   \
          .initial_help = "the first line that is no title",                                                 \
          .min = 1,                                                                                          \
          .max = UINT32_MAX,                                                                                 \
          .help = "The line with the names of the columns. What stands above it is left out.",               \
      },                                                                                                     \
  {                                                                                                          \
    .name = "encoding", .kind = OPTION_TEXT, .offset = offsetof(type, csv.encoding), .value = "NAME",        \
    .initial_help = "found out, or asked for", .min = 1, .max = 64,                                          \
    .help = "How the file has its letters, as iconv(1) calls it, such as windows-1252.",                     \
  }

#endif
