/** Counts the work of the most frequent operations (`../work/`). With `listsFunctions`, each function goes to stderr. */
import { type Row, type Suite } from '../row.ts'
import { operations } from '../work/operations.ts'
import { WorkCounter } from '../work/work-counter.ts'

/** The design goal for one replicated produce request. */
const produceGoal = { callCount: 2500, functionCount: 400, promiseCount: 15, heapKiB: 50 }

const units = {
  callCount: 'calls',
  functionCount: 'functions',
  promiseCount: 'promises',
  heapKiB: 'KiB of heap',
} as const

export function work(names: readonly string[], listsFunctions: boolean): Suite {
  return async () => {
    await using counter = await WorkCounter.start()
    const rows: Row[] = []
    for (const [name, measure] of Object.entries(operations)) {
      if (names.length > 0 && !names.includes(name)) continue
      const counted = await measure(counter)
      for (const key of Object.keys(units) as (keyof typeof units)[]) {
        const goal = name === 'produce' && { atMost: produceGoal[key] }
        rows.push({ name: `work: ${name}`, value: counted[key], unit: units[key], ...goal })
      }
      const lines = [...counted.functions].map(([id, calls]) => `${name}\t${id}\t${calls.toFixed(1)}\n`)
      if (listsFunctions) process.stderr.write(lines.sort().join(''))
    }
    return rows
  }
}
