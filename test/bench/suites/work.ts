/** Counts the work of the most frequent operations (`../counts/`). With `listsFunctions`, each function goes to stderr. */
import { type Row, type Suite } from '../row.ts'
import { operations } from '../counts/operations.ts'
import { type Work, WorkCounter, type WorkKind, workKinds } from '../counts/work-counter.ts'

/** The design goals for one replicated produce request. */
const produceGoals = { callCount: { atMost: 2500 }, promiseCount: { atMost: 15 }, heapKiB: {} }

const units = {
  callCount: 'calls',
  promiseCount: 'promises',
  heapKiB: 'KiB of heap',
} as const

export function work(names: readonly string[], listsFunctions: boolean): Suite {
  const count = async (kind: WorkKind): Promise<readonly Row[]> => {
    await using counter = await WorkCounter.start(kind)
    const rows: Row[] = []
    for (const [name, measure] of Object.entries(operations)) {
      if (names.length > 0 && !names.includes(name)) continue
      const counted = await measure(counter)
      for (const key of workKinds[kind]) {
        const goal = name === 'produce' && produceGoals[key]
        rows.push({ name: `work: ${name}`, value: counted[key], unit: units[key], ...goal })
      }
      if (listsFunctions) process.stderr.write(functionLines(name, counted))
    }
    return rows
  }
  return async () => [...(await count('calls')), ...(await count('heap'))]
}

/** The calls of each function by file, and then the functions that allocate the most. */
function functionLines(name: string, { functions, allocations }: Work): string {
  const calls = [...functions].map(([id, count]) => `${name}\t${id}\t${count.toFixed(1)} calls\n`)
  const bytes = [...allocations]
    .filter(([, count]) => count >= 200)
    .sort((left, right) => right[1] - left[1])
    .map(([id, count]) => `${name}\t${id}\t${count.toFixed(0)} bytes\n`)
  return [...calls.sort(), ...bytes].join('')
}
