/** Planted bugs of stream processing: the results must be those of a batch over the same input. */
import { type Mutant } from './mutant.ts'

const worker = 'src/engine/streams/streams-worker.ts'
const found = { scenario: 'streams', seedCountMax: 20 } as const

/** Planted where tasks commit, begin anew and get their stores back, and into the stores themselves. */
export const streamsMutants: readonly Mutant[] = [
  {
    ...found,
    firstSeed: 9,
    seedCountMax: 2,
    name: 'stores are read back with what aborted transactions wrote',
    inGate: true,
    file: worker,
    find: `const isolation = isExact ? 'committed' : 'uncommitted'`,
    replacement: `const isolation = isExact ? 'uncommitted' : 'committed'`,
  },
  {
    ...found,
    name: 'a task begins before its stores are read back',
    file: 'src/engine/streams/store-copy.ts',
    find: 'return (reader.position ?? -1) < (ends.get(store) ?? 0)',
    replacement: 'return (reader.position ?? 0) < (ends.get(store) ?? 0) * 0',
  },
  {
    ...found,
    name: 'a transaction leaves out the offsets of the records that it deals with',
    file: 'src/engine/streams/transactional-writer.ts',
    find: 'open.transaction.commitOffsets(offsets)',
    replacement: '',
  },
  {
    ...found,
    name: 'a task that ended is never let go of',
    file: worker,
    find: `this.#positions.forget(index)
    this.#group.letGo(index)`,
    replacement: 'this.#positions.forget(index)',
  },
  {
    ...found,
    name: 'sessions that are later than the stream time take no records',
    stagedIn: 'test/unit/core/topology/task.test.ts',
    file: 'src/core/topology/operators/sessions.ts',
    find: 'const { lastMs } = store.rows',
    replacement: 'const lastMs = store.rows.newestMs',
  },
  {
    ...found,
    name: 'suppress keeps a session that grew just before a crash',
    stagedIn: 'test/unit/core/topology/task.test.ts',
    file: 'src/core/topology/operators/suppress.ts',
    find: 'deleteParts?.(record, streamTimeMs - options.waitMs)',
    replacement: '',
  },
  {
    ...found,
    name: 'suppress closes windows by the time of a row that outlived a crash',
    stagedIn: 'test/unit/core/topology/task.test.ts',
    file: 'src/core/topology/operators/suppress.ts',
    find: 'clock?.newestMs ?? Infinity',
    replacement: 'Infinity',
  },
  {
    ...found,
    name: 'a split page is written before the page that got its entries',
    stagedIn: 'test/property/topology.test.ts',
    file: 'src/core/topology/stores/ordered-rows.ts',
    find: 'this.#dirty.pop(); page !== undefined; page = this.#dirty.pop()',
    replacement: 'this.#dirty.shift(); page !== undefined; page = this.#dirty.shift()',
  },
  {
    ...found,
    name: 'entries that a crash left in two rows count in both',
    stagedIn: 'test/property/topology.test.ts',
    file: 'src/core/topology/stores/ordered-rows.ts',
    find: 'end: lows[at + 1]',
    replacement: 'end: undefined',
  },
  {
    ...found,
    name: 'entries that a crash left in two rows come back when their page is deleted',
    stagedIn: 'test/property/topology.test.ts',
    file: 'src/core/topology/stores/ordered-rows.ts',
    find: 'this.#read(pageAt - 1)',
    replacement: '',
  },
  {
    ...found,
    name: 'the rows of emptied pages are deleted from the last to the first',
    stagedIn: 'test/property/topology.test.ts',
    file: 'src/core/topology/stores/ordered-rows.ts',
    find: 'this.#emptied.sort()',
    replacement: 'this.#emptied.sort().reverse()',
  },
  {
    ...found,
    name: 'a page that was split off loses its entries when one is refused',
    stagedIn: 'test/property/topology.test.ts',
    file: 'src/core/topology/stores/ordered-rows.ts',
    find: 'this.#revert(pageAt)',
    replacement: 'page.content = undefined',
  },
  {
    ...found,
    name: 'rows reach their changelog before their results are acknowledged',
    stagedIn: 'test/unit/engine/streams/kept-state.test.ts',
    file: 'src/engine/streams/logged-rows.ts',
    find: 'outputs.addRow(',
    replacement: 'outputs.add(',
  },
  {
    ...found,
    name: 'suppress counts a change twice that a crash kept without its place',
    stagedIn: 'test/unit/core/topology/task.test.ts',
    file: 'src/core/topology/operators/suppress.ts',
    find: 'if (this.#rows.get(text) === undefined) ',
    replacement: '',
  },
]
