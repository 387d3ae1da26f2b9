#!/bin/sh
# Runs a command with options of Bun's engine for processes that end within seconds, as those of `make test` do.
# Servers of tests inherit them, except for those that sherd chooses itself (src/base/sys/process-life.ts).
set -eu

# The optimizing compilers begin ten times later: most of what they compile would hardly run any more.
export BUN_JSC_thresholdForOptimizeAfterWarmUp=10000 BUN_JSC_thresholdForOptimizeAfterLongWarmUp=10000
export BUN_JSC_thresholdForOptimizeSoon=10000
export BUN_JSC_thresholdForFTLOptimizeAfterWarmUp=1000000 BUN_JSC_thresholdForFTLOptimizeSoon=10000
# The baseline compiler also begins ten times later. All compilers run on the main thread, because no core is idle.
export BUN_JSC_thresholdForJITAfterWarmUp=5000 BUN_JSC_thresholdForJITSoon=1000 BUN_JSC_useConcurrentJIT=0
# Free pages stay with a process for five seconds, so that the kernel need not clear them again for each test.
export MIMALLOC_PURGE_DELAY=5000 MIMALLOC_PURGE_HOLES_MIN_INTERVAL=5000
# Other tests use the other cores, so threads that help the collector only add work.
export BUN_JSC_useConcurrentGC=0 BUN_JSC_numberOfGCMarkers=1 BUN_JSC_useWarmUpMarkedBlocks=0
export BUN_JSC_largeHeapSize=134217728 BUN_GC_TIMER_INTERVAL=30000

exec "$@"
