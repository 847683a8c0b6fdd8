/**
 * Deploys random edits of random topologies over the state of their predecessors. Each version must be refused, or end
 * with the results that plain functions compute from the whole input. A stream's filter or lookup before an existing store
 * must be accepted, and apply from the deployment on. `EDIT_SEEDS` sets the number of cases.
 */
import { expect, test } from 'vitest'
import {
  compareTopologies,
  type KTable,
  TopologyError,
  windows,
} from '../../../src/features/streams/sdk/index.ts'
import { seededRandom } from '../../../src/base/random.ts'
import {
  appFixture,
  type Define,
  numbers,
  type Pair,
  serdes,
  topologyOf,
} from '../../integration/features/streams/app-fixture.ts'

/** An edit draws one field of one branch again. An empty name omits the operator. */
const choices = {
  store: ['', 'x', 'x', 'y'],
  topics: ['a', 'a', 'b', 'ab'],
  isRekeyed: [false, true],
  repartition: ['', '', 'p', 'q'],
  kind: ['count', 'sum', 'windows', 'table'],
  doubled: ['', 'd', 'e'],
  regrouped: ['', 'g', 'h'],
  selection: ['', '', 'filter', 'lookup'],
  isTableFiltered: [false, false, true],
  joined: ['', '', 'j'],
} as const

type Branch = { readonly [Field in keyof typeof choices]: (typeof choices)[Field][number] }
type Input = Record<string, Pair[]>

const groupOf = (value: number): string => `r${value % 3}`
const windowMs = 20
/** The rows of the tables that are joined. They are older than all other records. */
const reference: Pair[] = ['a0', 'a1', 'a2', 'b1', 'b2', 'b3', 'r0', 'a1!', 'b1!'].map((key) => [
  key,
  1000,
])
const hasReference = (key: string): boolean => reference.some(([known]) => known === key)
const isKept = (value: number): boolean => value % 4 !== 1

function definitionOf(branches: readonly Branch[], onRecord = (): unknown => 0): Define {
  return (builder) => {
    const sourceOf = (name: string) =>
      builder.stream(numbers(name), { timestamp: (value) => value }).peek(onRecord)
    const [a, b] = [sourceOf('a'), sourceOf('b')]
    a.repartition({ name: `copy${branches[0]?.repartition ?? ''}` }).to(numbers('out'))
    const tableOf = (name: string) => builder.table(numbers(name), { timestamp: () => 0 })
    const lookedUp = tableOf('rows')
    for (const [at, branch] of branches.entries()) {
      if (branch.store === '') continue
      const stored = (name: string) => ({ store: `${name}${at}`, value: serdes.value })
      const options = stored(branch.store)
      let stream = branch.topics === 'ab' ? a.merge(b) : { a, b }[branch.topics]
      if (branch.selection === 'filter') stream = stream.filter(isKept)
      if (branch.selection === 'lookup')
        stream = stream.join(lookedUp, (value) => value, { value: serdes.value })
      // The last value of a key is defined only if its records stay in one partition.
      if (branch.isRekeyed)
        stream = stream.selectKey(branch.kind === 'table' ? (_, key) => `${key ?? ''}!` : groupOf)
      if (branch.repartition !== '')
        stream = stream.repartition({ name: `${branch.repartition}${at}` })
      const grouped = stream.groupByKey()
      if (branch.kind === 'windows') {
        grouped
          .windowedBy(windows.tumbling({ sizeMs: windowMs, graceMs: 0 }))
          .count({ store: options.store })
        continue
      }
      let table: KTable<string, number> =
        branch.kind === 'table'
          ? stream.toTable(options)
          : branch.kind === 'count'
            ? grouped.count({ store: options.store })
            : grouped.reduce((sum, value) => sum + value, options)
      if (branch.isTableFiltered) table = table.filter(isKept)
      if (branch.joined !== '')
        table.join(tableOf(`rows${at}`), (value, row) => value + row, stored(branch.joined))
      if (branch.doubled !== '') table.mapValues((value) => 2 * value, stored(branch.doubled))
      if (branch.regrouped !== '')
        table
          .groupBy((value) => [groupOf(value), 1], serdes)
          .count({ store: `${branch.regrouped}${at}` })
    }
  }
}

/** `earlier` has the selection that each record met, by its value, unless that is the branch's current one. */
function expectedStores(
  branch: Branch,
  input: Input,
  earlier: readonly string[],
): [string, Record<string, number>][] {
  const { kind } = branch
  const [rows, doubled, regrouped] = [{}, {}, {}] as [
    Record<string, number>,
    Record<string, number>,
    Record<string, number>,
  ]
  for (const [own, value] of branch.topics.split('').flatMap((name) => input[name] ?? [])) {
    const selection = earlier[value] ?? branch.selection
    if (selection === 'filter' ? !isKept(value) : selection === 'lookup' && !hasReference(own))
      continue
    const group = branch.isRekeyed ? (kind === 'table' ? `${own}!` : groupOf(value)) : own
    const key = kind === 'windows' ? `${group}@${value - (value % windowMs)}` : group
    rows[key] = kind === 'table' ? value : (rows[key] ?? 0) + (kind === 'sum' ? value : 1)
  }
  const joined: Record<string, number> = {}
  for (const [key, value] of Object.entries(rows)) {
    if (branch.isTableFiltered && !isKept(value)) continue
    if (hasReference(key)) joined[key] = value + 1000
    doubled[key] = 2 * value
    regrouped[groupOf(value)] = (regrouped[groupOf(value)] ?? 0) + 1
  }
  if (kind === 'windows' || branch.store === '') return [[branch.store, rows]]
  return [
    [branch.store, rows],
    [branch.doubled, doubled],
    [branch.joined, joined],
    [branch.regrouped, regrouped],
  ]
}

async function runCase(seed: number, outcomes: Set<string>): Promise<void> {
  const random = seededRandom(seed)
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T
  const draw = () =>
    Object.fromEntries(
      Object.entries(choices).map(([field, values]) => [field, pick<unknown>(values)]),
    ) as Branch
  const edit = (branch: Branch): Branch => {
    const field = pick(Object.keys(choices)) as keyof Branch
    return { ...branch, [field]: draw()[field] }
  }
  const partitions = 1 + random.below(3)
  const guarantee = pick(['at-least-once', 'exactly-once'] as const)
  await using fixture = await appFixture(
    {
      a: partitions,
      b: partitions,
      rows: partitions,
      rows0: partitions,
      rows1: partitions,
      out: 1,
    },
    { guarantee, stateDir: pick(['', '/state']), commitIntervalMs: 300, idlePartitionMs: 500 },
  )
  const input: Input = { a: [], b: [] }
  let timeMs = 0
  for (const name of ['rows', 'rows0', 'rows1']) await fixture.send(name, reference)
  const selections: string[][] = [[], []]
  const sendMore = async (): Promise<void> => {
    for (const [name, all] of Object.entries(input)) {
      const records = Array.from({ length: 15 }, (): Pair => [
        `${name}${random.below(8)}`,
        timeMs++,
      ])
      all.push(...records)
      await fixture.send(name, records)
    }
  }
  let deployed = [draw(), draw()]
  for (let round = 0; round < 4; round++) {
    const next = deployed.map(edit)
    const isReselected = (at: number): boolean => next[at]?.selection !== deployed[at]?.selection
    // The previous version may stop with records in its repartition topics.
    const isInterrupted = round > 0 && ![0, 1].some(isReselected) && random.chance(0.5)
    await sendMore()
    const previous = fixture.create(
      definitionOf(deployed, () => {
        if (isInterrupted) previous.pause()
      }),
    )
    await previous.start()
    await fixture.cluster.advance(isInterrupted ? 500 : 2500)
    await previous.close()
    const processedCount = timeMs
    await sendMore()
    const label = JSON.stringify({ seed, round, deployed, next })
    const { changes } = compareTopologies(
      topologyOf(definitionOf(deployed)),
      topologyOf(definitionOf(next)),
    )
    const refused = changes.filter(({ action }) => action === 'refuse')
    const isCompatible = refused.every(({ message }) => message.includes('before the store'))
    const acceptChanges = isCompatible ? refused.map(({ name }) => name) : []
    if (acceptChanges.length > 0)
      await expect(fixture.run(definitionOf(next)), label).rejects.toThrow('before the store')
    const app = await fixture.run(definitionOf(next), { acceptChanges }).catch((error: unknown) => {
      expect(error, label).toBeInstanceOf(TopologyError)
      // Only the cluster knows about unprocessed records and about versions before the previous one.
      expect(String(error), label).toMatch(
        isCompatible ? /unprocessed records|a second time|contains/ : /streams reset/,
      )
      outcomes.add('refuse')
    })
    if (app === undefined) continue
    expect(isCompatible, label).toBe(true)
    for (const { action } of changes) outcomes.add(action)
    for (const [at, earlier] of selections.entries()) {
      const store = next[at]?.store ?? ''
      if (store === '' || store !== deployed[at]?.store) earlier.length = 0
      else if (isReselected(at)) {
        expect(acceptChanges, label).toContain(`${store}${at}`)
        earlier.push(...Array<string>(processedCount - earlier.length).fill(deployed[at].selection))
      }
    }
    for (const [at, branch] of next.entries())
      for (const [store, expected] of expectedStores(branch, input, selections[at] ?? []).filter(
        ([name]) => name !== '',
      )) {
        const rows = (await app.store(`${store}${at}`).all()).filter(
          ({ value }) => value !== 0 || store !== branch.regrouped,
        )
        expect(
          Object.fromEntries(rows.map(({ key, value }) => [textOf(key), value])),
          `${store}${at} ${label}`,
        ).toEqual(expected)
      }
    expect((await fixture.read('out')).sort(), label).toEqual(input.a?.toSorted())
    await app.close()
    deployed = next
  }
}

function textOf(key: unknown): string {
  const window = key as { readonly key: string; readonly startMs: number }
  return typeof key === 'string' ? key : `${window.key}@${window.startMs}`
}

test(
  'an edited topology is refused, or gives the result of the whole input',
  { timeout: 400_000 },
  async () => {
    const outcomes = new Set<string>()
    for (let seed = 0; seed < Number(process.env['EDIT_SEEDS'] ?? 5); seed++)
      await runCase(seed, outcomes)
    expect([...outcomes].sort()).toEqual(['drain', 'fill', 'refuse'])
  },
)
