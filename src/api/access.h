#include "auth/grants.h"
