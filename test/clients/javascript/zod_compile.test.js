// Goal: models give the same results in a program that begins with zod's compiler.
// Method: the model tests run again after that import.

import 'zod/compile';
import './model_digits.test.js';
import './model_rules.test.js';
import './random_models.test.js';
import './real_models.test.js';
