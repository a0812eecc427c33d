// What the bundled libgcc_s and libstdc++ need from a glibc newer than 2.34.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <link.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

uint32_t arc4random(void) {
  uint32_t value;
  if (getentropy(&value, sizeof value) != 0)
    abort();
  return value;
}

struct search {
  uintptr_t address;
  void* unwind_table;
};

static int search_object(struct dl_phdr_info* object, size_t size, void* data) {
  (void)size;
  struct search* search = data;
  int found = 0;
  search->unwind_table = NULL;
  for (int i = 0; i < object->dlpi_phnum; ++i) {
    const ElfW(Phdr)* segment = &object->dlpi_phdr[i];
    const uintptr_t start = object->dlpi_addr + segment->p_vaddr;
    if (segment->p_type == PT_GNU_EH_FRAME)
      search->unwind_table = (void*)start;
    else if (segment->p_type == PT_LOAD)
      found |= search->address - start < segment->p_memsz;
  }
  return found;
}

// Fills only the member that the unwinder reads.
int _dl_find_object(void* address, struct dl_find_object* result) {
  struct search search = {(uintptr_t)address, NULL};
  if (!dl_iterate_phdr(search_object, &search))
    return -1;
  *result = (struct dl_find_object){.dlfo_eh_frame = search.unwind_table};
  return 0;
}
