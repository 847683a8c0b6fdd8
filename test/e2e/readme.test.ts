/** The programs in the README and in `test/examples/` run as written. */
import { spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestCluster } from '../../src/testkit/index.ts'
import { freePort } from '../processes/free-port.ts'

const root = new URL('../..', import.meta.url).pathname
/** Returns the first code block of a page that contains this text. */
function blockOf(page: string, text: string): string {
  const blocks = readFileSync(`${root}/${page}`, 'utf8').matchAll(/```(?:ts|text)\n([\s\S]*?)```/g)
  return [...blocks].find(([block]) => block.includes(text))?.[1] ?? expect.fail(`${page}: ${text}`)
}

const firstProgram = blockOf('README.md', 'new Client')
const directory = mkdtempSync(join(tmpdir(), 'sluice-readme-'))
let running: TestCluster

beforeAll(async () => {
  running = await TestCluster.start({ brokers: 3, ports: 'auto' })
})

afterAll(async () => {
  rmSync(directory, { recursive: true })
  await running.close()
})

/** Writes a program to a file. Only the import paths and the bootstrap address differ from what a reader would run. */
function programFile(program: string, bootstrap = running.bootstrap): string {
  const file = join(mkdtempSync(join(directory, 'program-')), 'example.mts')
  const placed = program
    .replace("'sluice'", `'${root}/src/app/sdk/index.ts'`)
    .replace("'sluice/streams'", `'${root}/src/features/streams/sdk/index.ts'`)
    .replace('127.0.0.1:7092', bootstrap)
  writeFileSync(file, placed)
  return file
}

/** Returns the first lines that a program prints, sorted, because the order across partitions is undefined. */
async function linesOf(code: string, count: number): Promise<readonly string[]> {
  const program = spawn(process.execPath, [programFile(code)], { cwd: root, timeout: 90_000 })
  const lines: string[] = []
  for await (const line of createInterface(program.stdout)) {
    if (lines.push(line) === count) program.kill()
  }
  return lines.sort()
}

const example = (name: string): string => readFileSync(`${root}/test/examples/${name}.ts`, 'utf8')

async function outputOf(file: string): Promise<readonly [stdout: string, stderr: string]> {
  const program = spawn(process.execPath, [file], { timeout: 60_000 })
  return Promise.all([text(program.stdout), text(program.stderr)])
}

test('the README’s example writes a record and reads it back', async () => {
  const [stdout, stderr] = await outputOf(programFile(firstProgram))
  expect(stderr).toBe('')
  expect(stdout).toMatch(/^written to partition \d at offset 0\nread tea\n$/)
})

test(
  'the late flights shown in the Streams guide match the data set',
  { tags: 'release' },
  async () => {
    const shown = blockOf('docs/build/stream-processing.md', 'interface Flight')
    const flightsOutput = blockOf('docs/build/stream-processing.md', 'week of 2001')
    const flights = example('flights')
    // The guide shows only the topology, which needs fewer imports.
    expect(flights).toContain(shown.slice(shown.indexOf('interface Flight')))
    const data = readFileSync(`${root}/node_modules/vega-datasets/data/flights-20k.json`, 'utf8')
    const weeks = new Map<string, number[]>()
    for (const { date, origin, delay } of JSON.parse(data) as readonly Flight[]) {
      const week = Math.floor(Date.parse(`${date} UTC`) / weekMs)
      const key = `${new Date(week * weekMs).toISOString().slice(0, 10)} ${origin}`
      weeks.set(key, [...(weeks.get(key) ?? []), delay])
    }
    const late = [...weeks].flatMap(([key, delays]) => {
      const minutes = Math.round(delays.reduce((sum, delay) => sum + delay, 0) / delays.length)
      const [week = '', origin = ''] = key.split(' ')
      const line = `week of ${week}: ${delays.length} flights from ${origin} left ${minutes} minutes late`
      return delays.length >= 70 && minutes > 15 ? [line] : []
    })
    expect(flightsOutput.trim().split('\n').sort()).toEqual(late.sort())
    expect(await linesOf(flights, late.length)).toEqual(late)
  },
)

interface Flight {
  readonly date: string
  readonly origin: string
  readonly delay: number
}
const weekMs = 7 * 86_400_000

test(
  'the earthquake example joins a stream with a table, and the price example computes a moving average',
  { tags: 'release' },
  async () => {
    const [earthquakes, prices] = await Promise.all([
      linesOf(example('earthquakes'), 6),
      linesOf(example('prices'), 8),
    ])
    expect(earthquakes).toEqual([
      'magnitude 1.5, 24 km from Carson City, Nevada',
      'magnitude 1.51, 51 km from Helena, Montana',
      'magnitude 1.8, 29 km from Salt Lake City, Utah',
      'magnitude 1.89, 51 km from Helena, Montana',
      'magnitude 2.4, 56 km from Oklahoma City, Oklahoma',
      'magnitude 2.7, 57 km from Oklahoma City, Oklahoma',
    ])
    expect(prices).toHaveLength(8)
    expect(prices[1]).toBe('AAPL on Feb 1 2005: 44.86, 89 % above its average')
  },
)

test('without a cluster, the README’s program says what to do', { tags: 'release' }, async () => {
  const [, stderr] = await outputOf(programFile(firstProgram, `127.0.0.1:${await freePort()}`))
  const advice =
    /no broker responded at .*: check the address, or start a cluster: npx sluice cluster up/
  const [warning = '', ...others] = stderr.split('\n')
  expect(warning).toMatch(advice) // first as a warning while it waits, then as the final error
  expect(others.join('\n')).toMatch(advice)
})
