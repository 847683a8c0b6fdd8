/**
 * `npm run release:check`: runs every test in full, and a fresh sample of each campaign, within two hours. A second run
 * on the same commit skips the checks that have passed. Named checks always run.
 *
 *   npm run release:check -- [CHECK...] [--seed N] [--minutes N]
 *   npm run release:check -- --status
 */
import { randomInt } from 'node:crypto'
import { globSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { parseArgs } from 'node:util'
import { seededRandom } from '../src/base/random.ts'
import { applicationNames } from '../test/interop/apps/run-applications.ts'
import { scenarios } from '../test/interop/kubernetes/kubelet/scenarios.ts'
import { mainOrders } from '../test/rolling/orders.ts'
import { mutants } from '../test/sim/mutants/all.ts'
import { type Check, printResults, runChecks, type Sample } from './check-budgets.ts'

export const minutesMax = 120

const root = new URL('..', import.meta.url).pathname
const test = 'REQUIRE_ALL=1 ./scripts/test'

/** The order that the upgrade guide recommends. */
const recommendedOrder = 'bbbccC'

/** The interoperability tests that every release runs: Kafka's clients and tools, and the installed tutorial. */
const requiredTests = /\/(kafka-clients|kafka-tools|languages|tutorial)\.test\.ts$/

const features = globSync('src/features/*/README.md', { cwd: root }).map((path) =>
  basename(dirname(path)),
)

/** The checks of a fixed size come first, so that the samples after them can make up for a slow host. */
export const checks: readonly Check[] = [
  { name: 'tests', minutes: 36, commands: () => [`${test} --all --full`] },
  { name: 'long', minutes: 4, commands: () => [`${test} --stage long`] },
  { name: 'repeats', minutes: 3, commands: () => [`${test} --stage repeats`] },
  {
    name: 'quickstart',
    minutes: 3,
    commands: () => [
      'dir=$(mktemp -d) && git clone -q . "$dir" && (cd "$dir" && ./scripts/quickstart) && rm -rf "$dir"',
    ],
  },
  {
    name: 'chaos-containers',
    minutes: 7,
    commands: ({ seed }) => [`npm run chaos -- --each --seed ${seed}`],
  },
  { name: 'locking', minutes: 4, commands: () => ['npm run locking'] },
  { name: 'limits', minutes: 3, commands: () => ['npm run limits'] },
  { name: 'crash-mutants', minutes: 3, commands: () => ['npm run crash -- --mutants'] },
  {
    name: 'broken-frames',
    minutes: 1,
    commands: ({ seed }) => [`npm run broken-frames -- --seed ${seed}`],
  },
  {
    name: 'without-features',
    minutes: 3,
    commands: ({ seed }) =>
      ['all', ...shuffled(features, seed)].map((name) => `node scripts/without-feature.ts ${name}`),
  },
  {
    name: 'upgrade',
    minutes: 7,
    commands: ({ seed }) =>
      [...new Set([recommendedOrder, ...shuffled(mainOrders, seed)])].map(
        (order) => `npm run upgrade -- --order ${order}`,
      ),
  },
  {
    name: 'kubernetes',
    minutes: 6,
    commands: ({ seed }) =>
      shuffled(Object.keys(scenarios), seed).map((name) => `npm run interop -- kubernetes ${name}`),
  },
  { name: 'interop', minutes: 10, commands: interopCommands },
  {
    name: 'applications',
    minutes: 3,
    commands: ({ seed }) =>
      shuffled(applicationNames, seed).map((name) => `npm run interop -- apps ${name}`),
  },
  {
    name: 'differential',
    minutes: 3,
    // A round takes about a minute, and so does starting Kafka.
    commands: ({ seed, minutes }) => [
      `npm run interop -- differential --first-round ${seed} --rounds ${atLeastOne(minutes - 1)}`,
    ],
  },
  {
    name: 'chaos-processes',
    minutes: 2,
    commands: ({ seed, minutes }) => [
      `npm run chaos -- --process --seed ${seed} --seconds ${Math.max(20, Math.floor(40 * minutes))}`,
    ],
  },
  {
    name: 'crash',
    minutes: 3,
    commands: ({ seed, minutes }) => [
      `npm run crash -- --seed ${seed} --cycles ${atLeastOne(40 * minutes)}`,
    ],
  },
  {
    name: 'soak',
    minutes: 4,
    commands: ({ seed, minutes }) => [
      `npm run soak -- --store --seed ${seed} --minutes ${atLeastOne(minutes - 1)}`,
    ],
  },
  {
    name: 'postgres-copies',
    minutes: 2,
    commands: ({ seed }) =>
      seedRanges(seed, 3).map(
        (seeds) =>
          `COPY_SEEDS=${seeds} ${test} --stage interop test/interop/postgres/copy/copy.test.ts`,
      ),
  },
  {
    name: 'streams-lives',
    minutes: 1,
    commands: ({ seed }) =>
      seedRanges(seed, 25).map((seeds) => `LIFE_SEEDS=${seeds} ${test} ordinary-life.test.ts`),
  },
  { name: 'mutants', minutes: 2, commands: mutantCommands },
  {
    name: 'fresh-seeds',
    minutes: 5,
    // Every scenario gets an equal share. The simulator chooses and prints the seeds, and the last may take a minute.
    commands: ({ minutes }) => [`npm run sim -- --fresh --minutes ${atLeastOne(minutes - 1)}`],
  },
]

function interopCommands({ seed }: Sample): readonly string[] {
  const files = globSync('test/interop/**/*.test.ts', { cwd: root }).toSorted()
  const required = files.filter((file) => requiredTests.test(file))
  const others = shuffled(
    files.filter((file) => !required.includes(file)),
    seed,
  )
  const shortened = 'ICEBERG_RECORDS=30000 ICEBERG_KILLS=4'
  return [required, ...chunks(others, 4)].map(
    (part) => `${shortened} ${test} --stage interop ${part.join(' ')}`,
  )
}

function mutantCommands({ seed }: Sample): readonly string[] {
  const options = mutants.map(({ name }) => `--name '${name.replaceAll("'", String.raw`'\''`)}'`)
  return chunks(shuffled(options, seed), 4).map(
    (part) => `npm run sim -- --mutants ${part.join(' ')}`,
  )
}

/** Consecutive ranges of `size` seeds, more than a budget has time for. */
function seedRanges(firstSeed: number, size: number): readonly string[] {
  return Array.from({ length: 100 }, (_, index) => firstSeed + index * size).map(
    (first) => `${first}-${first + size - 1}`,
  )
}

function shuffled<T>(items: readonly T[], seed: number): readonly T[] {
  const random = seededRandom(seed)
  return items
    .map((item) => ({ item, rank: random.next() }))
    .toSorted((one, other) => one.rank - other.rank)
    .map(({ item }) => item)
}

function chunks<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, index) =>
    items.slice(index * size, (index + 1) * size),
  )
}

function atLeastOne(count: number): number {
  return Math.max(1, Math.floor(count))
}

async function main(): Promise<number> {
  const { values, positionals: names } = parseArgs({
    allowPositionals: true,
    options: {
      status: { type: 'boolean', default: false },
      seed: { type: 'string', default: String(randomInt(1e8)) },
      minutes: { type: 'string' },
    },
  })
  const known = checks.map(({ name }) => name)
  const unknown = names.find((name) => !known.includes(name))
  if (unknown !== undefined)
    throw new Error(`There is no check ${unknown}. Choose from: ${known.join(', ')}.`)
  if (!/^\d{1,8}$/.test(values.seed))
    throw new Error(`--seed takes an integer of up to eight digits, not '${values.seed}'.`)
  const sampleMinutes = values.minutes === undefined ? undefined : Number(values.minutes)
  if (sampleMinutes !== undefined && !(sampleMinutes > 0 && sampleMinutes < Infinity))
    throw new Error(`--minutes takes a number above 0, not '${values.minutes ?? ''}'.`)
  if (sampleMinutes !== undefined && names.length === 0)
    throw new Error('--minutes requires the names of checks.')
  if (values.status) return printResults(checks, root, console.log) ? 0 : 1
  return runChecks(checks, {
    root,
    names,
    seed: Number(values.seed),
    minutesMax: minutesMax + (sampleMinutes ?? 0) * names.length,
    sampleMinutes,
    print: console.log,
  })
}

if (import.meta.main)
  process.exitCode = await main().catch((cause: unknown) => {
    console.error(`release:check: ${cause instanceof Error ? cause.message : String(cause)}`)
    return 2
  })
