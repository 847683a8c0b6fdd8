/** Samples the resources of the nodes and of the object store, and reads the nodes' logs as they grow. */
import { createReadStream } from 'node:fs'
import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { logFileOf } from '../../../src/app/local-cluster/node-process.ts'
import { type Soak } from '../soak.ts'
import { longLivedNode } from '../workloads/node-faults.ts'
import { fileSizes, liveRowBytes } from './disk-use.ts'
import { type MeasureName, measures, type Series } from './measures.ts'
import type { ProbeLine } from './probe.ts'

const permanentNodeCount = 3
const levels = { warn: 40, error: 50 }
const probed = ['heap', 'external', 'resident', 'descriptors', 'timers'] as const

/** A paused broker can hold a lock in the store for long enough to cause these. No fault explains any other error. */
const toleratedErrors: ReadonlySet<string> = new Set(['object-store-failed', 'table-failed'])

interface LogLine {
  readonly msg?: string
  readonly level?: number
}

export class Monitor {
  readonly #soak: Soak
  readonly #directories: { readonly output: string; readonly scratch: string }
  readonly #series = new Map<string, Series>()
  /** The bytes of each node's log that have been read. */
  readonly #logBytes = new Map<number, number>()
  readonly #cpuMsByPid = new Map<number, number>()
  #diskBytes = 0

  constructor(soak: Soak, directories: { readonly output: string; readonly scratch: string }) {
    this.#soak = soak
    this.#directories = directories
  }

  get series(): readonly Series[] {
    return [...this.#series.values()]
  }

  /** The data, objects and logs of the run at the last sample. */
  get diskBytes(): number {
    return this.#diskBytes
  }

  /** The CPU time of the nodes and of this process, which runs the clients. */
  get cpuMs(): number {
    const { user, system } = process.cpuUsage()
    return sum(this.#cpuMsByPid.values()) + (user + system) / 1000
  }

  latest(measure: MeasureName): number {
    const series = this.series.find((one) => one.measure === measure && one.isEvaluated)
    return series?.points.at(-1)?.value ?? 0
  }

  /** A measurement that fails because files change is left out. The verdict requires enough samples. */
  async sample(): Promise<void> {
    const { cluster, store } = this.#soak
    await this.readLogs()
    let diskBytes = 2 * sum(this.#logBytes.values())
    for (const { id } of cluster.nodes) diskBytes += await this.#sampleDisk(id).catch(() => 0)
    const objects = await store.sizes().catch(() => undefined)
    if (objects !== undefined) {
      this.#add('objects', undefined, objects.size)
      this.#add('objectBytes', undefined, sum(objects.values()))
    }
    this.#diskBytes = diskBytes + sum(objects?.values() ?? [])
  }

  /** Copies new log lines to the output directory, and evaluates them. */
  async readLogs(): Promise<void> {
    const { cluster } = this.#soak
    const lastId = Math.max(...cluster.nodes.map(({ id }) => id), ...this.#logBytes.keys())
    for (let id = 1; id <= lastId; id += 1) {
      const start = this.#logBytes.get(id) ?? 0
      const bytes = await buffer(createReadStream(logFileOf(cluster.nodeDir(id)), { start }))
      const lines = bytes.subarray(0, bytes.lastIndexOf('\n') + 1)
      this.#logBytes.set(id, start + lines.length)
      await appendFile(join(this.#directories.output, `node-${id}.log`), lines)
      for (const line of lines.toString().split('\n')) this.#evaluate(id, line)
    }
  }

  async #sampleDisk(id: number): Promise<number> {
    const directory = this.#soak.cluster.nodeDir(id)
    const files = [...(await fileSizes(directory))].filter(([path]) => path.includes('/'))
    const bytesOf = (part: string): number =>
      sum(files.filter(([path]) => path.includes(part)).map(([, size]) => size))
    this.#add('disk', id, bytesOf('/'))
    this.#add('database', id, bytesOf('/table/'))
    const copy = join(this.#directories.scratch, 'table-copy')
    let rowBytes = 0
    for (const name of ['data', 'metadata'])
      rowBytes += await liveRowBytes(join(directory, name, 'table'), copy).catch(() => Number.NaN)
    if (!Number.isNaN(rowBytes)) this.#add('rows', id, rowBytes)
    return bytesOf('/')
  }

  #evaluate(id: number, text: string): void {
    const { findings } = this.#soak
    const line = parseLine(text)
    const event = line?.msg ?? ''
    const level = line?.level ?? 0
    if (event === 'soak-probe') {
      const probe = line as ProbeLine
      const atMs = findings.elapsedMs() - (Date.now() - probe.time)
      for (const measure of probed) this.#add(measure, id, probe[measure], atMs)
      this.#cpuMsByPid.set(probe.pid, probe.cpuMs)
    } else if (level >= levels.error && !toleratedErrors.has(event))
      findings.violate('node', `node ${id}: ${text.slice(0, 1000)}`)
    else if (level >= levels.warn) findings.noteError(`node log: ${event}`, `node ${id}: ${text}`)
  }

  #add(
    measure: MeasureName,
    id: number | undefined,
    value: number,
    atMs = this.#soak.findings.elapsedMs(),
  ): void {
    const isAdded = (id ?? 0) > permanentNodeCount
    const node = isAdded ? 'added brokers' : `node ${id}`
    const source = id === undefined ? 'store' : node
    const isOfProcess = 'isOfProcess' in measures[measure]
    const isEvaluated = isOfProcess ? id === longLivedNode : !isAdded
    const key = `${measure} ${source}`
    const series = this.#series.get(key) ?? { measure, source, points: [], isEvaluated }
    this.#series.set(key, series)
    series.points.push({ atMs, value })
  }
}

/** A log also has plain text, and a line that a kill has torn. */
function parseLine(text: string): LogLine | undefined {
  try {
    return text.startsWith('{') ? (JSON.parse(text) as LogLine) : undefined
  } catch {
    return undefined
  }
}

function sum(values: Iterable<number>): number {
  return [...values].reduce((total, value) => total + value, 0)
}
