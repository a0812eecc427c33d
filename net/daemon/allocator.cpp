// How jemalloc serves this process (its manual, "TUNING"). What one thread
// allocates another one frees, all the time: jemalloc takes that better than
// libc's allocator or mimalloc (docs/design/runtime.md).

// Huge pages: fewer faults while memory grows. Few arenas: each has some of its
// own, and an idle node should be small. A thread of jemalloc's gives free
// pages back after two seconds; without it they would wait for the next call.
extern "C" const char* malloc_conf;
const char* malloc_conf = "thp:always,narenas:2,background_thread:true,"
                          "dirty_decay_ms:2000,muzzy_decay_ms:0";
