coracle_room(csv
  cells.c
  columns.c
  csv.c
  encoding.c
  questions.c)
target_link_libraries(coracle_csv PUBLIC Coracle::base Coracle::json)
