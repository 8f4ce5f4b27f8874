/* Goal: a table gives the same documents however it was saved, and one that can be read in two ways gives a
 * message that names the line and what to do. */
#include "csv/csv.h"

#include "csv/internal.h"
#include "schema/completion.h"

#include <stdio.h>
#include <utf8proc.h>

#include "unit.h"

/* What a file becomes: its documents, or its questions. The smallest budget interrupts all that can be. */
static struct bytes convert(struct slice text, const struct csv_options *options) {
  struct csv csv;
  struct bytes out = {0};
  uint64_t documents = 0;
  csv_open(&csv, text, options);
  while (csv_check(&csv, &(size_t){1}) == CSV_MORE) continue;
  for (enum csv_step step; (step = csv_next(&csv, &out, &(size_t){1})) != CSV_END;)
    documents += step == CSV_DOCUMENT;
  assert_int_equal(documents, csv.documents);
  if (csv.questions_n > 0) out.n = 0;
  csv_explain(&csv, &out);
  csv_close(&csv);
  bytes_append(&out, "", 1);
  return out;
}

static void assert_documents(struct slice text, const struct csv_options *options, const char *documents) {
  struct bytes out = convert(text, options);
  assert_string_equal((const char *)out.data, documents);
  bytes_close(&out);
}

#define OARS "{\"SKU\":\"A1\",\"Name\":\"S\xC3\xA4ge; lang\",\"Preis\":1234.50,\"PLZ\":\"01067\"}\n"
#define ROWS OARS "{\"SKU\":\"A2\",\"Name\":\"Oar\",\"Preis\":9,\"PLZ\":\"80331\"}\n"

TEST(the_same_table_saved_in_many_ways) {
  static const char *const files[] = {
      "SKU,Name,Preis,PLZ\nA1,S\xC3\xA4ge; lang,1234.50,01067\nA2,Oar,9,80331\n",
      "\xEF\xBB\xBFSKU,Name,Preis,PLZ\r\nA1,S\xC3\xA4ge; lang,\"1,234.50\",01067\r\nA2,Oar,9,80331",
      "SKU;Name;Preis;PLZ\r\nA1;\"S\xC3\xA4ge; lang\";1.234,50;01067\r\nA2;Oar;9;80331\r\n;;;\r\n",
      "SKU\tName\tPreis\tPLZ\rA1\tS\xC3\xA4ge; lang\t1234,50\t01067\rA2\tOar\t9\t80331\r",
      "SKU|Name|Preis|PLZ\n\n A1 | S\xC3\xA4ge; lang | 1'234.50 | 01067 \nA2|\"Oar\" |9|80331\n",
      "sep=;\r\nSKU;Name;Preis;PLZ\r\nA1;\"S\xC3\xA4ge; lang\";1\302\240234,50;01067\r\nA2;Oar;9;80331\r\n",
      "Stock of today\n\nSKU,Name,Preis,PLZ\nA1,S\xC3\xA4ge; lang,1234.50,01067\nA2,Oar,9,80331\n",
      "Stock,,,\n# today\nSKU,Name,Preis,PLZ\nA1,S\xC3\xA4ge; lang,1234.50,01067\nA2,Oar,9,80331\n",
      "refused because;SKU;Name;Preis;PLZ\nno;A1;\"S\xC3\xA4ge; lang\";1234.50;01067\n;A2;Oar;9;80331\n",
      "\n\nSKU,Name,Preis,PLZ,,\nA1,S\xC3\xA4ge; lang,1234.50,01067,,\n,,,,,\nA2,Oar,9,80331,,\n",
  };
  for (size_t i = 0; i < sizeof files / sizeof *files; i++)
    assert_documents(slice_of(files[i]), &(struct csv_options){0}, ROWS);
}

TEST(files_in_utf_16) {
  for (int is_big = 0; is_big <= 1; is_big++)
    for (int has_mark = 0; has_mark <= 1; has_mark++) {
      struct bytes file = {0};
      if (has_mark) bytes_append_string(&file, is_big ? "\xFE\xFF" : "\xFF\xFE");
      for (const char *at = "id;n\n1;\xE4\n"; *at != '\0'; at++) {
        const char pair[2] = {is_big ? '\0' : *at, is_big ? *at : '\0'};
        bytes_append(&file, pair, 2);
      }
      const char *encoding = is_big ? "utf-16be" : "utf-16le";
      assert_documents(slice_of_bytes(&file), &(struct csv_options){.encoding = has_mark ? NULL : encoding},
                       "{\"id\":\"1\",\"n\":\"\xC3\xA4\"}\n");
      assert_documents(slice_of_bytes(&file), &(struct csv_options){.encoding = "UTF-16"},
                       "{\"id\":\"1\",\"n\":\"\xC3\xA4\"}\n");
      struct bytes swapped =
          convert(slice_of_bytes(&file), &(struct csv_options){.encoding = is_big ? "utf-16le" : "utf-16be"});
      assert_true(has_mark || strstr(bytes_text(&swapped), "line 1 is not valid utf-16") != NULL);
      bytes_close(&swapped);
      bytes_close(&file);
    }
}

TEST(cells) {
  static const struct {
    const char *cell, *value;
  } cases[] = {
      {"7", "7"},
      {"-7.25", "-7.25"},
      {"0", "0"},
      {"0.125", "0.125"},
      {"12345678901234567", "\"12345678901234567\""},
      {"007", "\"007\""},
      {"+49", "\"+49\""},
      {"555 123 456", "\"555 123 456\""},
      {"1e5", "\"1e5\""},
      {"5.", "\"5.\""},
      {"TRUE", "true"},
      {"false", "false"},
      {"WAHR", "true"},
      {"wahr", "\"wahr\""},
      {"2026-12-21", "\"2026-12-21\""},
      {"21.12.2026", "\"21.12.2026\""},
      {"\"say \"\"ah\"\"\"", "\"say \\\"ah\\\"\""},
      {"\"two\nlines\"", "\"two\\nlines\""},
      {"\" kept \"", "\" kept \""},
      {"back\\slash", "\"back\\\\slash\""},
      {"$9.50", "\"$9.50\""},
      {"1.5E+10", "1.5E+10"},
      {"1.5e+12", "1.5e+12"},
      {"1.0E10", "1.0E10"},
      {"1e-05", "1e-05"},
      {"-2,5E-3", "-2.5E-3"},
      {"12E-5", "\"12E-5\""},
      {".097", "0.097"},
      {"-.30", "-0.30"},
      {",5", "0.5"},
      {".", "\".\""},
      {"-", "\"-\""},
      {"1’234.50", "1234.50"},
      {"192.168.178.101", "\"192.168.178.101\""},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char file[128], documents[128];
    snprintf(file, sizeof file, "id\tx\na\t%s\n", cases[i].cell);
    snprintf(documents, sizeof documents, "{\"id\":\"a\",\"x\":%s}\n", cases[i].value);
    assert_documents(slice_of(file), &(struct csv_options){0}, documents);
  }
}

TEST(options_decide) {
  static const char numbers[] = "No;Kg\n7;1.234\n", title[] = "Stock;;\n\nNo;Kg\n7;2\n";
  assert_documents(slice_of(numbers), &(struct csv_options){.decimal = CSV_DECIMAL_COMMA},
                   "{\"No\":7,\"Kg\":1234}\n");
  assert_documents(slice_of(numbers), &(struct csv_options){.decimal = CSV_DECIMAL_POINT},
                   "{\"No\":7,\"Kg\":1.234}\n");
  assert_documents(slice_of(numbers), &(struct csv_options){.text = "No,Kg"},
                   "{\"No\":\"7\",\"Kg\":\"1.234\"}\n");
  assert_documents(slice_of(numbers), &(struct csv_options){.text = "Kg", .id = "No"},
                   "{\"id\":\"7\",\"Kg\":\"1.234\"}\n");
  assert_documents(slice_of(title), &(struct csv_options){.header = 3}, "{\"No\":7,\"Kg\":2}\n");
  assert_documents(slice_of("a,b;c\n1,2;3\n"), &(struct csv_options){.separator = CSV_COMMA},
                   "{\"a\":1,\"b;c\":\"2;3\"}\n");
  assert_documents(slice_of("n\nMod\xE8le\n"), &(struct csv_options){.encoding = "windows-1252"},
                   "{\"n\":\"Mod\xC3\xA8le\"}\n");
  assert_documents(slice_of("n\n\x8C\x63\xB1\xE8\n"), &(struct csv_options){.encoding = "euc-kr"},
                   "{\"n\":\"똠김\"}\n");
  assert_documents(slice_of("2025;2026\n1;2\n"), &(struct csv_options){.header = 1},
                   "{\"2025\":1,\"2026\":2}\n");
  assert_documents(slice_of("a;;a\n1;2;3\n"), &(struct csv_options){.header = 1},
                   "{\"a\":1,\"column 2\":2,\"a 2\":3}\n");
  assert_documents(slice_of("a;b\n1;2\n3;4\nTotal;6\n"), &(struct csv_options){.last = 3},
                   "{\"a\":1,\"b\":2}\n{\"a\":3,\"b\":4}\n");
  assert_documents(slice_of("a\n-$9.50\nn/a\n5-\n12 $\n\"$ 1,200\"\n"),
                   &(struct csv_options){.numbers = "a", .missing = "n/a"},
                   "{\"a\":-9.50}\n{}\n{\"a\":-5}\n{\"a\":12}\n{\"a\":1200}\n");
  assert_documents(
      slice_of("a\n$-\n\" $ -   \"\n- $\n-\n$.50\n+3\n1e5\n5.\n#DIV/0!\n"),
      &(struct csv_options){.numbers = "a", .missing = "-,#DIV/0!"},
      "{\"a\":0}\n{\"a\":0}\n{\"a\":0}\n{}\n{\"a\":0.50}\n{\"a\":3}\n{\"a\":1e5}\n{\"a\":5}\n{}\n");
  assert_documents(slice_of("land,a,b,c\nNA,NA,true,NA\nDE,1.5,-,NA\n"),
                   &(struct csv_options){.missing = "NA,-"},
                   "{\"land\":\"NA\",\"b\":true}\n{\"land\":\"DE\",\"a\":1.5}\n");
  assert_documents(slice_of("a\tb\n\"x\t1\ny\"\t2\n"), &(struct csv_options){.quotes = CSV_QUOTES_NONE},
                   "{\"a\":\"\\\"x\",\"b\":1}\n{\"a\":\"y\\\"\",\"b\":2}\n");
  assert_documents(slice_of("a\tb\n\"x\t1\ny\"\t2\n"), &(struct csv_options){.quotes = CSV_QUOTES_DOUBLE},
                   "{\"a\":\"x\\t1\\ny\",\"b\":2}\n");
  assert_documents(slice_of("a;b, c\n1;2\n"), &(struct csv_options){.text = "a,#2"},
                   "{\"a\":\"1\",\"b, c\":\"2\"}\n");
  assert_documents(slice_of("a,b\n0.5,1.250\n"), &(struct csv_options){0}, "{\"a\":0.5,\"b\":1.250}\n");
  assert_documents(slice_of("id\n1\n"), &(struct csv_options){.id = ""}, "{\"id 2\":1}\n");
  assert_documents(slice_of("\"id\",\"a\",\"b\"\r\n1,\"'=A1\",1.250\r\n\"1\",\"\",'9007199254740993\r\n"
                            "\"x\",\"[1,\n\"\"a\"\"]\",TRUE\r\n\"y\",\"'[]\",\r\n"),
                   &(struct csv_options){.exported = true},
                   "{\"id\":1,\"a\":\"=A1\",\"b\":1.250}\n{\"id\":\"1\",\"a\":\"\",\"b\":9007199254740993}\n"
                   "{\"id\":\"x\",\"a\":[1, \"a\"],\"b\":true}\n{\"id\":\"y\",\"a\":\"[]\"}\n");
  assert_documents(slice_of("id;No\n1;2\n"), &(struct csv_options){.id = "No"},
                   "{\"id 2\":1,\"id\":\"2\"}\n");
}

TEST(columns_without_names) {
  static const struct {
    const char *file, *documents;
    struct csv_options options;
  } cases[] = {
      {",name\r\r\nx,Ada\r\r\n", "{\"column1\":\"x\",\"name\":\"Ada\"}\n", {0}},
      {"\"\",\"n\"\n\"7\",2\n", "{\"id\":\"7\",\"n\":2}\n", {.id = "column1"}},
      {",column1\n1,2\n", "{\"column1 2\":1,\"column1\":2}\n", {0}},
      {",n\n1,2\n", "{\"column 1\":1,\"n\":2}\n", {.header = 1}},
      {"7,7\n8,9\n", "{\"id\":\"7\",\"2026\":7}\n{\"id\":\"8\",\"2026\":9}\n", {.columns = "id, 2026"}},
      {"#1,,\nb,2,x\n", "{\"a\":\"#1\"}\n{\"a\":\"b\",\"b\":2,\"c\":\"x\"}\n", {.columns = "a,b,c"}},
      {"sep=;\n\na;1,5\n", "{\"x, y\":\"a\",\"n\":1.5}\n", {.columns = "\"x, y\",n"}},
      {"Bank\nA,B\nx,1\n", "{\"a\":\"x\",\"b\":1}\n", {.columns = "a,b", .header = 2}},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
    assert_documents(slice_of(cases[i].file), &cases[i].options, cases[i].documents);
}

TEST(a_repeated_header_is_skipped) {
  static const char *const files[] = {"id,n\na,1\nid,n\nb,2\n", "id,n\na,1\n\n\"id\",\"n\"\nb,2\nid,n",
                                      "\xEF\xBB\xBF\"id\",n\r\na,1\r\n\xEF\xBB\xBF\"id\",n\r\nb,2\r\n"};
  for (size_t i = 0; i < sizeof files / sizeof *files; i++)
    assert_documents(slice_of(files[i]), &(struct csv_options){0},
                     "{\"id\":\"a\",\"n\":1}\n{\"id\":\"b\",\"n\":2}\n");
}

TEST(needless_quotes_beside_bare_numbers_mean_text) {
  static const struct {
    const char *file, *documents;
    struct csv_options options;
  } cases[] = {
      {"a,n\n\"1.10\",3\n\"1.250\",4\n", "{\"a\":\"1.10\",\"n\":3}\n{\"a\":\"1.250\",\"n\":4}\n", {0}},
      {"a,n\n\"TRUE\",3\n", "{\"a\":\"TRUE\",\"n\":3}\n", {0}},
      {"a,n\n\"1.5\",3\n", "{\"a\":1.5,\"n\":3}\n", {.numbers = "a"}},
      {"a,n\n\"1.5\",\"3\"\n", "{\"a\":1.5,\"n\":3}\n", {0}},
      {"a,n\n\"1.5\",x\n", "{\"a\":1.5,\"n\":\"x\"}\n", {0}},
      {"a,n\n\"1,234.5\",3\n", "{\"a\":1234.5,\"n\":3}\n", {0}},
      {"a,n\n\"1\",3\n2,4\n", "{\"a\":1,\"n\":3}\n{\"a\":2,\"n\":4}\n", {0}},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
    assert_documents(slice_of(cases[i].file), &cases[i].options, cases[i].documents);
}

TEST(two_thousands_separators_leave_no_doubt) {
  static const char documents[] = "{\"a\":2639808}\n{\"a\":1250}\n{\"a\":101102103}\n";
  assert_documents(slice_of("a\n\"2,639,808\"\n\"1,250\"\n\"101,102,103\"\n"), &(struct csv_options){0},
                   documents);
  assert_documents(slice_of("a;b\n2.639.808;\n1.250;\n101.102.103;\n"), &(struct csv_options){0}, documents);
}

TEST(the_copy_of_an_id_escapes_a_tab) {
  struct schema *table = schema_new_table(slice_of(
      "{\"required\":[\"no\"],\"properties\":{\"id\":{\"type\":\"integer\"},\"no\":{\"type\":\"string\"}}}"));
  assert_int_equal(schema_compile(table, &(size_t){SIZE_MAX}), SCHEMA_VALID);
  assert_documents(slice_of("no\n7\\t\n"),
                   &(struct csv_options){.schema = table, .id = "no", .escapes = CSV_ESCAPES_BACKSLASH},
                   "{\"id\":7\t,\"no\":\"7\\t\"}\n");
  schema_release(table);
}

TEST(an_export_that_a_spreadsheet_has_saved_keeps_its_codes) {
  static const char *const files[] = {"zip,tel,n\n80331,110,1\n'01067,'+49 30,2\n",
                                      "zip;tel;n\n80331;110;1\n01067;'+49 30;2\n",
                                      "Customers,,\n,,\nzip,tel,n\n80331,110,1\n'01067,'+49 30,2\n",
                                      "sep=;\nzip;tel;n\n80331;110;1\n'01067;'+49 30;2\n"};
  static const char documents[] =
      "{\"zip\":\"80331\",\"tel\":\"110\",\"n\":1}\n{\"zip\":\"01067\",\"tel\":\"+49 30\",\"n\":2}\n";
  for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
    assert_documents(slice_of(files[i]), &(struct csv_options){.exported = true}, documents);
    assert_documents(slice_of(files[i]), &(struct csv_options){.exported = true, .text = "zip"}, documents);
  }
  struct csv csv;
  struct bytes out = {0};
  assert_true(csv_read(&csv, slice_of(files[0]), &(struct csv_options){.exported = true}));
  assert_int_equal(csv_next(&csv, &out, &(size_t){SIZE_MAX}), CSV_DOCUMENT);
  out.n = 0;
  csv_append_row(&csv, &out);
  assert_string_equal(bytes_text(&out), ",\"80331\",\"110\",1");
  bytes_close(&out);
  csv_close(&csv);

  /* The export itself has its quotes, so each cell keeps its own type. */
  assert_documents(slice_of("\"zip\"\n80331\n\"'01067\"\n"), &(struct csv_options){.exported = true},
                   "{\"zip\":80331}\n{\"zip\":\"01067\"}\n");
}

TEST(messages) {
  static const struct {
    const char *file, *why;
    struct csv_options options;
  } cases[] = {
      {"No;Kg\n7;1.234\n",
       "line 2 has “1.234” in the column “Kg”, where the decimal separator is ambiguous",
       {0}},
      {"a;b\n9,5;1\n8;1.5\n",
       "“9,5” in the column “a”, where the decimal separator is ambiguous. A decimal point is used in line "
       "3: “1.5”",
       {0}},
      {"a;b\nx;5\ny;none\nz;6\n", "line 3 has “none” in the column “b”, which otherwise has numbers", {0}},
      {"name,city\r\r\nx,Ada,London\r\r\ny,Bob,Paris\r\r\n",
       "line 3 has 3 cells, but the header in line 1",
       {0}},
      {"n\n1.200\n", "comma          “1.200” is one thousand two hundred\n", {0}},
      {"n\n1.200\n", "point          “1.200” is one point two\n", {0}},
      {"n\n-345.019\n", "is minus three hundred forty-five thousand nineteen\n", {0}},
      {"n\n-345.019\n", "is minus three hundred forty-five point zero one nine\n", {0}},
      {"n\n\"101,102,103\"\n", "is 101102103\n", {0}},
      {"n\nUSD 12\n7\nEUR 13\n",
       "line 4 has “EUR 13” in the column “n”, but line 2 has “USD 12”",
       {.numbers = "n"}},
      {"a,1,2\n", "line 1 has 3 cells, but --columns names 2", {.columns = "x,y"}},
      {"a,1\n", "--columns must be one line of names", {.columns = "x,\xFF"}},
      {"a,1\n", "--columns must be one line of names", {.columns = "x\ny"}},
      {"n\n\x80\n", "line 2 is not valid latin1", {.encoding = "latin1"}},
      {"List\n\nname,city,\n,,\nAda,London,x\nBob,Paris,y\n", "line 3 has no name for column 3", {0}},
      {"name,,city\n# a note\nAda,x,London\nBob,y,Paris\n", "line 1 has no name for column 2", {0}},
      {"#name,,city\nAda,x,London\nBob,y,Paris\n", "line 1 has no name for column 2", {0}},
      {"List\na;b\n1;2\n", "line 2 has 2 cells, but the header in line 1", {0}},
      {"Date;today;\nBy;Ada;\n\na;b;c\n1;2;3\n", "line 1 has no name for column 3", {0}},
      {"a;;c\n1;2;3\n", "line 1 has no name for column 2, which has “2” in line 2", {0}},
      {"a;b\n1;2\nend of list\n", "line 3 has 1 cell, but the header in line 1", {0}},
      {"a;b;a\n1;2;3\n", "has “a” twice", {0}},
      {"a;b;c\n1;2;3\n\nSource;;\n",
       "line 4 looks like a footer: it has one cell and follows an empty row",
       {0}},
      {"a;b;c\nx;2;3\ny;3;4\nTotal;5;7\n", "line 4 looks like a total of the rows above", {0}},
      {"a;b\nx;2\ny;3\nSource: z\n", "--last=3                 the sheet ends with line 3", {0}},
      {"7;Oar\n8;Sail\n", "line 1 should have the column names, but has the number “7”", {0}},
      {"a;b\n\"x;2\n", "line 2 has a quote that is never closed", {.separator = CSV_SEMICOLON}},
      {"a;b\n\"x\" y;2\n", "line 2 has text after a closing quote", {.separator = CSV_SEMICOLON}},
      {"a;b,c\n1;2,3\n", "separated by commas or by semicolons", {0}},
      {"n\nMod\xE8le\n", "line 2 is not valid UTF-8, so the file is damaged, or has another encoding", {0}},
      {"n\n1\n", "does not support the encoding latin-99", {.encoding = "latin-99"}},
      {"n\r\na\r\n\x81\n", "line 3 is not valid windows-1252", {.encoding = "windows-1252"}},
      {"n\n\xE8\n", "charset=NAME in Content-Type", {.is_request = true}},
      {"day,A,B,C\nd,1.5,2.5,N/A\ne,1.6,2.6,N/A\nf,N/A,N/A,0.58\n",
       "line 4 has “N/A” in the column “A”, which otherwise has numbers. The same applies to “B”, “C”",
       {0}},
      {"a;b, c (kg)\nx;1\ny;2\nz;it's\n", "--missing='it'\\''s'", {0}},
      {"a;b\n1.234;x\n", "\n  decimal=comma", {.is_request = true}},
      {"PK\x03\x04", "the file is a spreadsheet", {0}},
      {"\x1F\x8B\x08", "the file is compressed", {0}},
      {"", "the file is empty", {0}},
      {"\n;;\n", "the file is empty", {0}},
      {"a\n1\n", "--header names line 5, but no row begins in that line", {.header = 5}},
      {"a;b\n1;2\n",
       "--text names the unknown column “c”; line 1 has these columns: “a”, “b”",
       {.text = "a,c"}},
      {"a;b\n1;2\n", "--id names the unknown column “A”", {.id = "A"}},
      {"a;b\n1;2\n\x1b[2J;x\n3;4\n", "has “ [2J” in the column “a”", {0}},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct bytes out = convert(slice_of(cases[i].file), &cases[i].options);
    if (strstr((const char *)out.data, cases[i].why) == NULL)
      fail_msg("%s: %s", cases[i].why, (const char *)out.data);
    bytes_close(&out);
  }
}

/* Each question is its line and its answers. */
TEST(all_questions_come_together) {
  static const struct {
    const char *file, *questions;
    struct csv_options options;
  } cases[] = {
      {"a;b,c\n1;2,3\n", "0: separator=comma separator=semicolon; ", {0}},
      {"a;b\n1;2\n9,5;1.5\n", "3: decimal=comma decimal=point text+a; ", {0}},
      {"No;Kg\n7;1.234\n", "2: decimal=comma decimal=point text+Kg; ", {0}},
      {"a;b\nx;5\ny;--last=2\nz;6\n", "3: text+b; ", {.text = "a"}},
      {"b\n5\n6x\n", "3: text+b; ", {.numbers = "b"}},
      {"a;b;a\n1;2;3\n", "1: header=1 header?LINE columns?NAME,...; ", {0}},
      {"a;;c\n1;2;3\n", "1: header=1 header?LINE columns?NAME,...; ", {0}},
      {"7;Oar\n8;Sail\n", "1: header=1 header?LINE columns?NAME,...; ", {0}},
      {"a;b\nx;2\ny;3\nSource: z\n", "4: last=3 short=allow; ", {0}},
      {"a,b,c\n1,2\n3,4,5\n", "2: short=allow; ", {0}},
      {"a,b,c\n1,2\n3,4,5\n", "", {.short_rows = CSV_SHORT_ALLOW}},
      {"a;b;c\nx;2;3\ny;3;4\nTotal;5;7\n", "4: last=3 last=4; ", {0}},
      {"a;b\n1;2\n3;4;5\n6;7;8\n", "3: header?LINE; ", {0}},
      {"a;b\n1;2\n", "0:; ", {.text = "c"}},
      /* Lists, versions and addresses prove no decimal sign. */
      {"sku,sizes,kg\nA,\"38,40\",1.250\n", "2: decimal=comma decimal=point text+sizes; ", {0}},
      {"sku;sizes;kg\nA;38,40;1.250\n", "2: decimal=comma decimal=point text+kg; ", {0}},
      {"app;version;n\nA;1.5;1.250\n", "2: decimal=comma decimal=point text+n; ", {0}},
      {"rooms,price\n\"101,102,103\",9.5\n", "2: decimal=comma decimal=point text+rooms; ", {0}},
      {"app,version\nA,1.200.300\n", "2: decimal=comma decimal=point text+version; ", {0}},
      /* Stray quotes. */
      {"sku;name\n1;Oar\n2;\"Sea Star\" rope\n3;Sail\n", "3: quotes=none; ", {0}},
      {"sku|name\n1|\"Oar\n2|Sail\n", "2: quotes=none; ", {0}},
      {"sku;\"a\" b\n1;\"c\" d\n", "1: quotes=none; ", {0}},
      {"sku\tname\n1\t\"Oar\n2\tRope\n3\t12\"\n", "2: quotes=double quotes=none; ", {0}},
      {"sku,name\r\n1,\"Oar\r\n\r\n3,12\"", "2: quotes=double quotes=none; ", {0}},
      {"sku,name\n1,\"Oar\nof ash\"\n", "", {0}},
      /* Numbers that a spreadsheet has cut. */
      {"ean,n\n4.00638E+12,1\n", "2: numbers+ean text+ean; ", {0}},
      {"id;n\n4,00638E+12;1\n", "2: text+id; ", {0}},
      {"ean\n04006381333931\n4E+12\n", "3: text+ean; ", {0}},
      {"card\n4.00638133393101E+018\n", "2: numbers+card text+card; ", {0}},
      /* Words among numbers. */
      {"A,B,C\n1.5,2.5,N/A\n1.6,2.6,N/A\nN/A,N/A,0.58\n", "4: missing+N/A text+A,B,C; ", {0}},
      {"A\n1\n2\n3\nn/a\n-\n", "5: missing+n/a,- text+A; ", {0}},
      {"A\n1\n2\n3\nn/a\n$4\n", "5: missing+n/a text+A; 6: text+A numbers+A; ", {0}},
      {"A\n1\n2\n3\n€4\n$4\n", "6: text+A; ", {0}},
      {"A,B\n1,yes\nn/a,no\n", "3: missing+n/a text+A; 2: missing+yes,no text+B; ", {.numbers = "A,B"}},
      {"A\na\nb\nc\nd\ne\n", "2: missing?WORD,... text+A; ", {.numbers = "A"}},
      {"A\n$1\n2%\n", "3: text+A; ", {.numbers = "A"}},
      /* Names that are given twice. */
      {"Day,Amount,Text\nx,1,y\n", "1: header=1; ", {.columns = "amount,day,note"}},
      {"A;b, c\nx;1\ny;2\nz;$3\n", "4: text+#2 numbers+#2; ", {0}},
      {"n;n;Kg;Left;EAN\n\"a\" b;x;1.234;1;4E+12\nc;x;1.000;?;1\nTotal;;2.234;3;\n",
       "1: header=1 header?LINE columns?NAME,...; 2: quotes=none; 2: decimal=comma decimal=point text+Kg; "
       "3: missing+? text+Left; 2: numbers+EAN text+EAN; 4: last=3 last=4; ",
       {0}},
      {"n\n\xE8;1.234\n", "2: encoding?NAME; ", {0}},
      /* Two separators that both fit. */
      {"L (cm, in);B (cm, in)\n120,5;50,3\n", "0: separator=comma separator=semicolon; ", {0}},
      {"name;price;stock\nOar;1,5;2\n", "", {0}},
      {"Stock, today\n\na;b;c\nx;1,5;2\n", "", {0}},
      {"id,name\na,Oar\n", "0: separator=comma separator=tab; ", {.is_named_tsv = true}},
      {"name\nOar, long\n", "", {.is_named_tsv = true}},
      {"name, full\tn\nOar, long\t1\n", "", {.is_named_tsv = true}},
      /* A first row that looks like data. */
      {"Ada,ada@example.org\nBo,\nCy,cy@example.org\n", "1: header=1 header?LINE columns?NAME,...; ", {0}},
      {"Ada,2026-01-02\nBo,2026-01-03\n", "1: header=1 header?LINE columns?NAME,...; ", {0}},
      {"A1,Oar\nA20,Rope\n", "1: header=1 header?LINE columns?NAME,...; ", {0}},
      {"Ada,01067\nBo,80331\n", "1: header=1 header?LINE columns?NAME,...; ", {0}},
      {"Ada,TRUE\nBo,FALSE\n", "1: header=1 header?LINE columns?NAME,...; ", {0}},
      {"Ada,ada@example.org\n", "1: header=1 header?LINE columns?NAME,...; ", {0}},
      {"name,2026-01-02,Q1,address2\nAda,5,6,Flat 2\n", "", {0}},
      {"word\nbird\nword\n", "3: header=1; ", {0}},
      /* An export's apostrophes. */
      {"tel,zip,n\n'+49 30,'01067,1\n", "2: exported=true text+tel,zip; ", {0}},
      {"title\n'Tis so\n'École'\n", "", {0}},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct csv csv;
    struct bytes out = {0};
    csv_read(&csv, slice_of(cases[i].file), &cases[i].options);
    for (const struct csv_question *q = csv.questions; q != NULL && q < csv.questions + csv.questions_n;
         q++) {
      bytes_printf(&out, "%d:", (int)q->line);
      for (const struct csv_answer *answer = q->answers; answer < q->answers + q->answers_n; answer++)
        bytes_printf(&out, " %s%c%.*s", answer->option, "=+?"[answer->kind], (int)answer -> value.n,
                     (const char *)answer->value.data);
      bytes_append_string(&out, "; ");
    }
    bytes_append(&out, "", 1);
    assert_string_equal((const char *)out.data, cases[i].questions);
    csv_close(&csv);
    bytes_close(&out);
  }
}

TEST(a_request_has_limits) {
  static const struct {
    const char *piece;
    size_t times;
  } rows[] = {{",", CSV_COLUMNS_MAX}, {"x", CSV_ROW_BYTES_MAX + 1}};
  struct csv_options options = {.is_request = true};
  struct bytes text = {0};
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct csv csv;
    text.n = 0;
    bytes_append_string(&text, "a\nb");
    for (size_t j = 0; j < rows[i].times; j++) bytes_append_string(&text, rows[i].piece);
    struct bytes out = convert(slice_of_bytes(&text), &options);
    assert_non_null(strstr((const char *)out.data, "line 2 begins a row of more than 1000 cells or 1 MiB"));
    assert_true(csv_read(&csv, slice_of_bytes(&text), &(struct csv_options){0}));
    csv_close(&csv);
    bytes_close(&out);
  }
  struct bytes out = convert((struct slice){(const char *)text.data + 2, CSV_NAMES_BYTES_MAX + 1}, &options);
  assert_string_equal(
      (const char *)out.data,
      "line 1 has more than 64 KiB of column names. Use 'coracle import', which has no such limit");
  bytes_close(&out);
  assert_true(csv_set_option(&options, "encoding", "Shift_JIS", &text));
  assert_false(csv_set_option(&options, "encoding", "iso-2022-cn-ext", &text));
  assert_false(csv_set_option(&options, "header", "0", &text));
  assert_true(csv_set_option(&options, "quotes", "none", &text) && options.quotes == CSV_QUOTES_NONE);
  bytes_close(&text);
}

/* Characters lie across the steps of the scan and of the converter. */
TEST(a_long_file_is_read_in_steps) {
  enum { LINES = 20000 };
  static const char *const lines[] = {"日付a\n", "\x93\xFA\x95\x74"
                                                 "a\n"};
  for (size_t i = 0; i < 2; i++) {
    struct csv csv;
    struct bytes text = {0}, out = {0};
    size_t steps = 0;
    bytes_append_string(&text, "nn\n");
    for (size_t j = 0; j < LINES; j++) bytes_append_string(&text, lines[i]);
    csv_open(&csv, slice_of_bytes(&text), &(struct csv_options){.encoding = i == 0 ? NULL : "cp932"});
    while (csv_check(&csv, &(size_t){10000}) == CSV_MORE) steps++;
    assert_true(steps > 100 && csv.questions_n == 0 && csv.documents == LINES);
    for (; csv_next(&csv, &out, &(size_t){SIZE_MAX}) == CSV_DOCUMENT; out.n = 0)
      assert_true(slice_is(slice_of_bytes(&out), "{\"nn\":\"日付a\"}\n"));
    csv_close(&csv);
    bytes_close(&text);
    bytes_close(&out);
  }
}

TEST(a_zero_in_a_text) {
  static const char file[] = "a;b\nOar\0;2\n";
  struct bytes out = convert((struct slice){file, sizeof file - 1}, &(struct csv_options){0});
  assert_non_null(strstr((const char *)out.data, "line 2 has a NUL byte"));
  bytes_close(&out);
}

TEST(what_is_said_of_it) {
  struct csv csv;
  struct bytes out = {0};
  assert_true(csv_read(&csv, slice_of("Stock\n\nName;Kg;Neu;Leer\nS\xE4ge;1,5;true;\n"),
                       &(struct csv_options){.encoding = "windows-1252"}));
  csv_describe(&csv, &out);
  bytes_append(&out, "", 1);
  assert_string_equal((const char *)out.data,
                      "1 document, from windows-1252 with semicolons\n"
                      "Line 3 has the column names. The text above it is skipped.\n  “Name” text\n"
                      "  “Kg” numbers\n  “Neu” true or false");
  csv_close(&csv);
  bytes_close(&out);
}

TEST(each_digit_of_unicode_is_found) {
  for (utf8proc_int32_t character = 0x80; character <= 0x10FFFF; character++) {
    uint8_t text[4];
    const size_t n = (size_t)utf8proc_encode_char(character, text);
    const utf8proc_category_t category = utf8proc_category(character);
    assert_int_equal(csv_has_other_digits((struct slice){(const char *)text, n}),
                     category >= UTF8PROC_CATEGORY_ND && category <= UTF8PROC_CATEGORY_NO);
  }
}

TEST(the_columns_tell_whether_a_document_may_have_an_id) {
  static const struct {
    const char *file;
    struct csv_options options;
    bool has_id;
  } cases[] = {
      {"a,b\n1,2\n", {0}, false},
      {"a,id\n1,2\n", {0}, true},
      {"a,ID\n1,2\n", {0}, true},
      {"a,b\n1,2\n", {.id = "b"}, true},
      {"a,b\n1,2\n", {.rename = "b=id"}, true},
      {"a,id\n1,2\n", {.rename = "id=b"}, false},
      {"a,id\n1,2\n", {.skip = "id"}, false},
      {"a,b\n1,2\n", {.rename = "b=/c/d"}, false},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct csv csv;
    struct bytes document = {0};
    assert_true(csv_read(&csv, slice_of(cases[i].file), &cases[i].options));
    assert_int_equal(csv_next(&csv, &document, &(size_t){SIZE_MAX}), CSV_DOCUMENT);
    assert_int_equal(json_member(json_trim(slice_of_bytes(&document)), "id", &(struct slice){0}),
                     cases[i].has_id);
    assert_int_equal(csv_may_have_field(&csv.columns, slice_of("\"id\"")), cases[i].has_id);
    csv_close(&csv);
    bytes_close(&document);
  }
}
