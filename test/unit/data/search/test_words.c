/* Goal: a search finds what a person means, in several languages and spellings. Method: each case stores one
 * JSON value, and searches it in the smallest slices. */
#include "search_case.h"

static bool finds(const char *language, const char *value, const char *text, enum match_mode mode) {
  struct bytes json = {0};
  bytes_printf(&json, "{\"fields\":{\"t\":1},\"language\":\"%s\"}", language);
  struct store *store = store_with_search(bytes_text(&json));
  json.n = 0;
  bytes_printf(&json, "{\"other\":\"elsewhere\",\"t\":%s}", value);
  write_document(store, 0, bytes_text(&json));
  const size_t n = count_matches(store, text, mode);
  store_free(store);
  bytes_close(&json);
  return n == 1;
}

#define FINDS(language, string, text) assert_true(finds(language, "\"" string "\"", text, MATCH_ALL))
#define MISSES(language, string, text) assert_false(finds(language, "\"" string "\"", text, MATCH_ALL))

TEST(english) {
  FINDS("english", "A replicated Database", "databases replication");
  MISSES("none", "A replicated Database", "databases");
  MISSES("english", "trust", "rust");
  FINDS("english", "Ada’s e-mail_address, v2", "ada's MAIL address v2");
  FINDS("english", "one\\ntwo caf\\u00e9 \\ud835\\udc00", "two cafe a");
}

TEST(german) {
  FINDS("german", "Die Häuser an der Straße", "haus STRASSEN");
  FINDS("german", "Öllampe", "ollampen");
  FINDS("german", "Ha\\u0308user mit Dach\\u00adfenstern", "Häuser Dachfenster");
  MISSES("german", "Öllampe", "lampe");
  FINDS("german", "ein rotes Boot", "„rote Boote“");
  MISSES("german", "ein Boot, ein rotes", "„rote Boote“");
}

TEST(russian) {
  FINDS("russian", "Красный флаг над ЛОДКОЙ", "красная лодка");
  FINDS("russian", "красныи\\u0306", "красного");
  FINDS("russian", "ёлки", "елка");
  MISSES("russian", "подлодка", "лодка");
}

TEST(a_word_is_found_without_the_accent_that_its_stem_depends_on) {
  FINDS("spanish", "información", "informacion");
  FINDS("spanish", "informacion", "información");
}

TEST(a_word_without_its_accents_finds_its_plural) {
  FINDS("spanish", "habitaciones categorías", "habitacion categoria");
  FINDS("spanish", "una categoría", "\"una categorias\"");
  FINDS("portuguese", "informações possíveis", "informacao possivel");
  FINDS("french", "activités créées", "activite creee");
  FINDS("catalan", "habitacions", "habitacio");
  MISSES("spanish", "matar", "materia");
}

TEST(turkish_capitals_have_both_stems) {
  FINDS("turkish", "IŞIKLAR ŞEHİRLERİ", "ışık şehir");
  FINDS("turkish", "ışık şehir", "IŞIKLAR ŞEHİRLERİ");
  FINDS("turkish", "ŞEHIRLERI", "şehir");
  FINDS("english", "INDEXING It is", "\"indexes it\"");
  FINDS("english", "indexing it", "\"Indexes It\"");
}

TEST(a_compound_is_found_as_one_word) {
  FINDS("none", "Wi-Fi by O'Neil, D\\u2019Angelo and AT&T", "wifi oneil dangelo att");
  FINDS("english", "e\\u2011mail for Wi-Fi's users", "emails wifi");
  FINDS("none", "Wi-Fi, C++ and more", "\"wi fi c and\"");
  MISSES("none", "1.5 kg", "15");
  MISSES("none", "wi - fi, wi/fi, wi--fi", "wifi");
  assert_true(finds("none", "\"Wi-Fi\"", "wif", MATCH_TYPING));
}

TEST(a_code_is_found_without_its_separators) {
  FINDS("none", "2025550147", "202-555-0147");
  FINDS("none", "2025550147", "202.555.0147");
  FINDS("none", "2025550147", "(202) 555-0147");
  FINDS("none", "ISBN 9780000000019", "isbn 978-0-00-000001-9");
  FINDS("english", "red boat AB1234, KT1020, Wi-Fi and email", "\"red boat\" AB-1234 KT-10-20 wi-fi e-mails");
  assert_true(finds("none", "\"email\"", "oar e-mail", MATCH_ANY));
  assert_true(finds("none", "\"AB1234\"", "AB-12", MATCH_TYPING));
  MISSES("none", "AB1234", "AB-12");
  MISSES("none", "AB1234", "\"AB-1234\"");
  MISSES("none", "AB1234", "AB-1234 ab");
  MISSES("none", "1234567", "12345.67");
  MISSES("none", "1030", "10:30");
  MISSES("none", "1030", "10 30");
  MISSES("none", "objectivec", "Objective-C++");
}

TEST(an_english_word_finds_the_plural_of_a_compound) {
  FINDS("english", "T-shirts, e-mails, check-boxes, wrist-watches", "tshirt email checkbox wristwatch");
  FINDS("english", "T-shirt", "tshirts");
  MISSES("english", "T-shirtsize", "tshirt");
  MISSES("none", "T-shirts", "tshirt");
}

TEST(a_name_is_found_without_its_apostrophe) {
  FINDS("none", "d'angelo, L'Été, l’OREAL", "dangelo lete loréal");
  FINDS("english", "d'angelo's", "DAngelo");
  FINDS("none", "McDonald's, LEVI’S, Wi-Fi's", "mcdonalds levis wifis");
  FINDS("english", "McDonald's", "mcdonalds");
  MISSES("french", "d'une D'Une", "dune");
  MISSES("none", "d' angelo", "dangelo");
}

TEST(a_code_is_not_found_by_a_part_of_its_words) {
  MISSES("none", "v2.4.1", "2.4.1");
  MISSES("none", "2024-03-05T10:00:00Z", "2024-03-05");
  assert_true(finds("none", "\"2024-03-05T10:00:00Z\"", "2024-03-05", MATCH_TYPING));
  MISSES("none", "KT-10-20", "KT1020");
}

TEST(possessives_and_elisions_are_not_required) {
  FINDS("english", "Shoes for women", "women's shoes WOMEN’S");
  FINDS("french", "un avion", "l'avion d’avion qu'un L'Avion");
  FINDS("french", "il", "puisqu'il PUISQU'IL");
  FINDS("italian", "acqua", "dell'acqua");
  assert_true(finds("english", "\"women\"", "women's", MATCH_TYPING));
  MISSES("english", "women", "women s");
  MISSES("english", "women shoes", "\"women's shoes\"");
  MISSES("english", "s", "l's");
  MISSES("english", "Neil", "O'Neil");
}

TEST(an_inch_mark_opens_no_phrase) {
  FINDS("none", "27\\\" black monitor", "27\" monitor black");
  FINDS("none", "27 32 black monitor", "27” monitor black 32”");
  MISSES("none", "27 32 black monitor", "27\" 32\" \"monitor black\"");
  MISSES("none", "27 black monitor", "\"monitor 27\" black");
}

TEST(a_phrase_after_an_inch_mark_is_a_phrase) {
  FINDS("none", "dell monitor 27", "27\" \"dell monitor\"");
  MISSES("none", "27 monitor by dell", "27\" \"dell monitor\"");
  FINDS("none", "dell monitor 27 black new", "27\" \"dell monitor\" new black");
}

TEST(korean_is_found_at_every_keystroke) {
  static const char *const keystrokes[][12] = {
      {"\"서울에서\"", "ㅅ", "서", "성", "서우", "서울", "서울ㅇ", "서울에", "서울엣", "서울에서"},
      {"\"사과\"", "ㅅ", "사", "삭", "사고", "사과"},
      {"\"달걀\"", "ㄷ", "다", "달", "닭", "달갸", "달걀"},
      {"\"의자 값\"", "ㅇ", "으", "의", "읮", "의자", "의자 ㄱ", "의자 가", "의자 갑", "의자 값"},
  };
  for (size_t i = 0; i < sizeof keystrokes / sizeof *keystrokes; i++)
    for (const char *const *typed = keystrokes[i] + 1; *typed != NULL; typed++)
      if (!finds("none", keystrokes[i][0], *typed, MATCH_TYPING)) fail_msg("%s finds nothing", *typed);
  static const char *const others[] = {"ㄱ", "소", "석", "서오", "서욱"};
  for (size_t i = 0; i < sizeof others / sizeof *others; i++)
    assert_false(finds("none", "\"서울\"", others[i], MATCH_TYPING));
  MISSES("none", "서울", "서우");
}

TEST(japanese_and_other_scripts_without_spaces) {
  FINDS("none", "東京タワーの黒猫", "東京 タワー");
  FINDS("none", "東京タワーの黒猫", "猫 京");
  MISSES("none", "東京タワーの黒猫", "京都");
  FINDS("english", "新しいiPhonesのケース", "iphone ケース");
  FINDS("none", "ﾃﾞｰﾀ", "データ");
  FINDS("none", "テ\\u3099ータ", "データ");
  MISSES("none", "データ", "テータ");
  FINDS("none", "東京と京都", "東京都");
  MISSES("none", "東京と京都", "\"東京都\"");
  FINDS("none", "東京都庁、新宿", "\"京都庁 新宿\"");
  FINDS("none", "서울에서", "서울");
  FINDS("none", "ฉันกินข้าวผัด", "ข้าว");
}

TEST(every_beginning_of_a_word_finds_it_while_typing) {
  char typed[] = "boats generalizations";
  for (size_t n = strlen(typed); n > 0; typed[--n] = '\0')
    assert_true(finds("english", "\"Generalizations about boats\"", typed, MATCH_TYPING));
  assert_false(finds("english", "\"red boats\"", "bo red", MATCH_TYPING));
  assert_true(finds("english", "\"red boats\"", "\"red bo", MATCH_TYPING));
  assert_false(finds("english", "\"red boats\"", "\"red bo\"", MATCH_TYPING));
}

TEST(only_the_strings_of_a_field_count) {
  const char *value = "[\"red\",{\"name\":\"boat\",\"n\":17}]";
  assert_true(finds("none", value, "red boat", MATCH_ALL));
  assert_false(finds("none", value, "\"red boat\" name 17 elsewhere", MATCH_ANY));
}

TEST(no_text_is_a_syntax_error) {
  FINDS("none", "a and b", "(a AND -b*) \"\" \\ \xff\xc3 \"");
  MISSES("none", "?!", "?!");
  MISSES("none", "a", "");
}

TEST(a_query_may_have_64_words_of_any_length) {
  struct bytes text = {0};
  struct match_query query;
  bytes_append_string(&text, "\"");
  for (int i = 0; i < MATCH_WORDS_MAX; i++) bytes_printf(&text, "w%d%0*dé ", i, 100 + i, 0);
  bytes_append_string(&text, "\"");
  const char *phrase = bytes_text(&text);
  assert_true(finds("english", phrase, phrase, MATCH_ALL));
  bytes_append_string(&text, "more");
  assert_false(match_query_parse(&query, slice_of_bytes(&text), MATCH_ALL));
  bytes_close(&text);
}

TEST(compounds_do_not_count_as_words) {
  struct bytes text = {0};
  bytes_append_string(&text, "\"");
  for (int i = 0; i < MATCH_WORDS_MAX; i++) bytes_printf(&text, "w%d%0*d++ ", i, 100 + i, 0);
  bytes_append_string(&text, "\"");
  assert_true(finds("english", bytes_text(&text), bytes_text(&text), MATCH_ALL));
  bytes_close(&text);
}
