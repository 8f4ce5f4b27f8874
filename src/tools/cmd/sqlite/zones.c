#include "cmd/sqlite/zones.h"

#include "cmd/sqlite/sqlite.h"
#include "csv/csv.h"
#include "disk/zone_file.h"

#include <limits.h>
#include <unistd.h>

const char *zone_open(struct zone *zone, struct slice name) {
  int offset_s;
  zone->name = memory_strndup(name.at, name.n);
  if (csv_read_offset(zone->name, &offset_s)) {
    zone->rules = (struct csv_timezone){.standard_s = offset_s, .summer_s = offset_s};
    return NULL;
  }
  zone_file_read(zone->name, &zone->file);
  return csv_timezone_read(&zone->rules, slice_of_bytes(&zone->file)) ? NULL : zone->name;
}

static void zone_close(struct zone *zone) {
  free(zone->column);
  free(zone->name);
  bytes_close(&zone->file);
}

/* A column's name may have an equals sign, but a zone's has none. */
static struct slice zone_of_item(struct slice item) {
  const char *equals = memrchr(item.at, '=', item.n);
  return equals == NULL ? item : (struct slice){equals + 1, (size_t)(item.at + item.n - equals - 1)};
}

bool sqlite_check_timezones(const char *list, struct bytes *why) {
  size_t common_n = 0;
  while (list != NULL) {
    const struct slice item = sqlite_take_item(&list), name = zone_of_item(item);
    if (name.n == 0 || name.n > CSV_TIMEZONE_BYTES_MAX) {
      bytes_printf(why, "--timezone needs a zone of 1 to %d bytes", CSV_TIMEZONE_BYTES_MAX);
      return false;
    }
    if (name.n == item.n && ++common_n > 1) {
      bytes_append_string(why, "--timezone is given twice. Only TABLE.COLUMN=ZONE may be repeated");
      return false;
    }
  }
  return true;
}

const char *zones_open(struct zones *zones, const char *list) {
  const char *unknown = NULL;
  while (list != NULL && unknown == NULL) {
    const struct slice item = sqlite_take_item(&list), name = zone_of_item(item);
    struct zone *zone = &zones->common;
    if (name.n < item.n) {
      zone = ARRAY_PUSH(zones->of_columns);
      *zone = (struct zone){.column = memory_strndup(item.at, item.n - name.n - 1)};
    }
    unknown = zone_open(zone, name);
  }
  return unknown;
}

const char *zones_open_again(struct zones *zones, const char *list) {
  struct zone common = zones->common;
  zones->common = (struct zone){0};
  zones_close(zones);
  const char *unknown = zones_open(zones, list);
  if (unknown != NULL) {
    zone_close(&common); /* the new common zone stays, since `unknown` may be its name */
    return unknown;
  }
  zone_close(&zones->common);
  zones->common = common;
  return NULL;
}

void zones_close(struct zones *zones) {
  zone_close(&zones->common);
  for (size_t i = 0; i < zones->of_columns.n; i++) zone_close(&zones->of_columns.at[i]);
  ARRAY_CLOSE(zones->of_columns);
}

bool zone_is_utc(const struct zone *zone) {
  return zone->rules.standard_s == 0 && zone->rules.summer_s == 0;
}

char *zone_suggest_local(void) {
  static const char folder[] = "zoneinfo/", example[] = "Europe/Berlin";
  char link[PATH_MAX] = {0};
  const char *name = getenv("TZ");
  if (name == NULL) name = readlink("/etc/localtime", link, sizeof link - 1) > 0 ? link : "";
  if (name[0] == ':') name++;
  if (strstr(name, folder) != NULL) name = strstr(name, folder) + strlen(folder);

  struct zone zone = {0};
  if (zone_open(&zone, slice_of(name)) != NULL || zone_is_utc(&zone)) name = example;
  zone_close(&zone);
  return memory_strndup(name, strlen(name));
}
