/* digest-steps.h — runs steps of STEP_DIGEST together, so that MD5 of their streams runs in SIMD lanes. Internal. */
#pragma once
#include "task.h"

#define DIGEST_STEPS_MAX 32

/* `count` is at most DIGEST_STEPS_MAX. Steps of one stream are done in their order. */
void run_digest_steps(const struct step *const *steps, uint32_t count);
