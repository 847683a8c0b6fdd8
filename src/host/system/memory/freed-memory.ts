/** Tunes glibc's allocator to reuse the memory of large freed Buffers. */

const largestBytes = 32 * 1_048_576 - 65_536
let isKept = false

/**
 * Makes glibc keep the memory of large freed Buffers instead of returning it to the OS. Otherwise every fetch response
 * lands in fresh pages, and faulting a page in costs more than filling it. When consuming 1 KiB records, this leaves a
 * third of the page faults and gives 10 to 20% more records per second.
 *
 * glibc keeps blocks up to the size of the largest one freed so far (`M_MMAP_THRESHOLD`), so this function allocates
 * such a block and frees it without touching its pages. The process retains up to 64 MiB. With other C libraries this
 * has no effect.
 */
export function keepFreedMemory(): void {
  if (isKept) return
  isKept = true
  new ArrayBuffer(largestBytes).transfer(0)
}
