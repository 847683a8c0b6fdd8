/** Measures CPU starvation: the time that processes were runnable but not running, according to Linux's schedstat. */
import { readFile } from 'node:fs/promises'

/** Accumulates the starvation of a changing set of processes. */
export class Starvation {
  readonly #waitedMs = new Map<number, number>()
  #totalMs = 0

  /**
   * Adds the longest wait of any process since the previous call, and returns the total. If five nodes wait
   * concurrently for one second, the cluster has lost one second, not five. This process counts too, because it runs
   * the clients and the proxies.
   */
  async totalMs(pids: Iterable<number>): Promise<number> {
    let longestMs = 0
    for (const pid of [process.pid, ...pids]) {
      // The main thread's run time and run queue wait time, both in nanoseconds, and its number of time slices.
      const text = await readFile(`/proc/${pid}/schedstat`, 'utf8').catch(() => '')
      const waitedMs = Number(text.split(' ')[1] ?? 0) / 1e6
      longestMs = Math.max(longestMs, waitedMs - (this.#waitedMs.get(pid) ?? 0))
      this.#waitedMs.set(pid, waitedMs)
    }
    this.#totalMs += longestMs
    return this.#totalMs
  }
}
