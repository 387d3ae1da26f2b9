/* digest-steps.c — see digest-steps.h. */
#include "digest-steps.h"
#include "../codec.h"

#include <stdbool.h>

#define DIGEST_JOBS_MAX (DIGEST_STEPS_MAX * SHERD_SHARDS_MAX)

/* True if an earlier step of the same stream has bytes left. */
static bool must_wait(const struct step *const *steps, uint32_t i, const uint64_t *done) {
    for (uint32_t j = 0; j < i; j++) {
        if (steps[j]->a[0] == steps[i]->a[0] && done[j] < steps[j]->a[2]) return true;
    }
    return false;
}

/* Splits the steps into jobs for sherd_digest_many. The bytes of a step may lie in pieces a stride apart, as data
   shards do in their slots. Jobs go round the steps piece by piece, so that each window of sherd_digest_many holds
   as many streams as there are. Jobs of one stream stay in order. */
static uint32_t digest_jobs(const struct step *const *steps, uint32_t count, uint64_t *jobs) {
    uint64_t done[DIGEST_STEPS_MAX] = {0};
    uint32_t made = 0;
    for (bool more = true; more;) {
        more = false;
        for (uint32_t i = 0; i < count && made < DIGEST_JOBS_MAX; i++) {
            const uint64_t *a = steps[i]->a, size = a[3] ? a[3] : a[2];
            if (done[i] >= a[2] || must_wait(steps, i, done)) continue;

            jobs[made * 3] = a[0];
            jobs[made * 3 + 1] = a[1] + done[i] / size * a[4];
            jobs[made * 3 + 2] = a[2] - done[i] < size ? a[2] - done[i] : size;
            done[i] += size;
            made++;
            more = true;
        }
    }
    return made;
}

void run_digest_steps(const struct step *const *steps, uint32_t count) {
    uint64_t jobs[DIGEST_JOBS_MAX * 3];
    sherd_digest_many(jobs, digest_jobs(steps, count, jobs));
}
