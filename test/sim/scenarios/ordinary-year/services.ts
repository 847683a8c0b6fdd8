/**
 * The consumers and workers of the shop. Each is written as its guide shows, and passes no option that the guide's
 * example does not need. Their handlers report to the checker, call an outside service, and have the drawn troubles.
 */
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { type Reader } from './delivery-checker.ts'
import { digestSchedule } from './digests.ts'
import {
  type Item,
  ledger,
  mailRetry,
  openQueues,
  orders,
  pagesOf,
  retriesOf,
  thumbnails,
  type World,
} from './shop.ts'

/** A reader, and where its failed records are kept. */
export interface ShopReader extends Reader {
  readonly deadLetters?: string
}

export interface Program {
  readonly name: string
  readonly readers: readonly ShopReader[]
  /** Runs until the client is closed. */
  readonly run: (process: ServiceProcess) => Promise<unknown>
}

const backoff = { initialMs: 200, maxMs: 30_000 }
const group = { source: orders.name, attempts: 3, backoff }
const plainGroup = { ...group, attempts: 1, stopsOnFailure: true }
const queue = (name: string, retry: Partial<Reader> = {}): ShopReader => ({
  name,
  source: name,
  attempts: 5,
  backoff,
  deadLetters: `${name}.dead`,
  ...retry,
})
/** The automatic commit after a handler runs on the monotonic clock, so its time must not be skipped. */
const commitMs = 1200

export const programs: readonly Program[] = [
  {
    name: 'confirmations',
    readers: [{ ...group, name: 'confirmations', deadLetters: 'orders.unconfirmed' }],
    run: async (process) =>
      process.client
        .consumer({ group: 'confirmations' })
        .run(
          [orders, retriesOf('confirmations')],
          async ({ value }, { attempt }) => process.handle('confirmations', value, attempt),
          {
            concurrency: { by: 'key' },
            retry: { attempts: 3 },
            deadLetter: 'orders.unconfirmed',
          },
        ),
  },
  {
    name: 'billing',
    readers: [{ ...group, name: 'billing', isTransactional: true, deadLetters: 'orders.unpaid' }],
    run: async (process) => {
      const { client, slot } = process
      const transaction = client.producer({ transactionalId: `billing-${slot}` })
      await client.consumer({ group: 'billing' }).run(
        [orders, retriesOf('billing')],
        async ({ value }, { tx, attempt }) =>
          process.handle('billing', value, attempt, {
            work: async () => tx.send(ledger, { key: 'billing', value }),
          }),
        { transaction, retry: { attempts: 3 }, deadLetter: 'orders.unpaid' },
      )
    },
  },
  {
    name: 'shipping',
    readers: [{ ...plainGroup, name: 'shipping' }],
    run: async (process) => {
      const producer = process.client.producer()
      await process.client
        .consumer({ group: 'shipping' })
        .run(orders, async ({ value }, { attempt }) =>
          process.handle('shipping', value, attempt, {
            work: async () => producer.sendMany(ledger, [{ key: 'shipping', value }]),
          }),
        )
    },
  },
  {
    name: 'resize',
    readers: [queue('resize', { source: thumbnails.name })].map((reader) => ({
      ...reader,
      deadLetters: 'thumbnails.resize.dead',
    })),
    run: async (process) =>
      process.client
        .queue(thumbnails, { group: 'resize' })
        .run(async ({ value }, { attempt }) => process.handle('resize', value, attempt)),
  },
  {
    name: 'workers',
    readers: [
      queue('mails', mailRetry),
      queue('transfers'),
      queue('reports', { attempts: 1 }),
      queue('albums'),
    ],
    run: runWorkers,
  },
]

/** A group that a team starts during the year. */
export function analyticsProgram(name: string): Program {
  return {
    name,
    readers: [{ ...plainGroup, name }],
    run: async (process) =>
      process.client
        .consumer({ group: name })
        .run(orders, async ({ value }, { attempt }) => process.handle(name, value, attempt)),
  }
}

async function runWorkers(process: ServiceProcess): Promise<void> {
  const { checker, digests, troubles, cluster } = process.world
  const { mails, transfers, reports, albums } = await openQueues(process.client, process.release)
  const awaitChild = async ({ id }: Item): Promise<void> => {
    const trouble = troubles.get(id)
    if (trouble?.type !== 'parent') return
    const child = { id: `${id}-child-at-${cluster.wallMs()}` }
    troubles.set(child.id, { type: 'slow', ms: trouble.childMs })
    // Each child is faster than the last, so that a parent that is repeated without end still lets the year pass.
    troubles.set(id, { type: 'parent', childMs: Math.max(0, trouble.childMs - 2000) })
    checker.sending({ id: child.id, source: 'reports', text: JSON.stringify(child) })
    const job = await reports.add(child)
    checker.acknowledged(child.id)
    await job.result()
  }
  const options = { concurrency: 10 }
  const workers = [
    mails.work(async ({ id, value }, { attempt }) => {
      const isDigest = value.id === digestSchedule.value.id
      const known = isDigest ? digests.occurrenceOf(id, cluster.wallMs()) : value.id
      await process.handle('mails', value, attempt, { id: known })
    }, options),
    transfers.work(
      async ({ value }, { attempt }) => process.handle('transfers', value, attempt),
      options,
    ),
    reports.work(
      async ({ value }, { attempt }) =>
        process.handle('reports', value, attempt, { work: async () => awaitChild(value) }),
      options,
    ),
    // The checker compares what a parent has received from its children.
    albums.work(async ({ value, step, waitFor, children }) => {
      cluster.simulate(500)
      if (value.pages !== undefined && step === 0) return waitFor(pagesOf(albums, value))
      const results = await Array.fromAsync(children.results(albums))
      checker.handlerStarted('albums', value.id, results.join())
      checker.handlerEnded('albums', value.id)
      return value.id
    }, options),
  ]
  await Promise.all(workers.map(async ({ done }) => done))
}

/** One running instance of a program. */
export class ServiceProcess {
  readonly world: World
  readonly client: PortableClient
  readonly machine: SimMachine
  readonly release: number
  /** Tells the two instances of a rolling deployment apart. */
  readonly slot: number

  constructor(world: World, name: string, slot: number) {
    const { client, machine } = world.cluster.newClient(name)
    this.world = world
    this.client = client
    this.machine = machine
    this.release = world.release
    this.slot = slot
  }

  /** The body of every handler. `work` is what it does in the cluster. */
  async handle(
    reader: string,
    item: Item,
    attempt: number,
    { work, id = item.id }: { readonly work?: () => Promise<unknown>; readonly id?: string } = {},
  ): Promise<void> {
    const { checker, cluster, note } = this.world
    checker.handlerStarted(reader, id, JSON.stringify(item))
    try {
      await this.#callOutside(reader, id, attempt)
      await work?.()
      checker.handlerEnded(reader, id)
      note('handled', { reader, id })
    } catch (cause) {
      checker.handlerEnded(reader, id, attempt)
      note('failed attempts', { reader, id, attempt, error: String(cause) })
      // A dead letter stores the stack, whose size depends on the checkout's path. The history must not.
      for (let error = cause; error instanceof Error; error = error.cause) error.stack = error.name
      throw cause
    } finally {
      cluster.simulate(id.startsWith(orders.name) ? commitMs : 100)
    }
  }

  async #callOutside(reader: string, id: string, attempt: number): Promise<void> {
    const { cluster, troubles, outageUntilMs } = this.world
    const trouble = troubles.get(id)
    if (cluster.wallMs() < outageUntilMs) throw new Error('connect ECONNREFUSED')
    if (trouble?.type === 'flaky' && attempt === 1 && !reader.startsWith('analytics')) {
      if (reader === 'shipping') troubles.delete(id)
      throw new Error('deadlock detected')
    }
    if (trouble?.type === 'bug' && trouble.reader === reader && this.release <= trouble.release)
      throw new TypeError('cannot read properties of undefined')
    if (trouble?.type === 'slow') await sleep(this.client.connection().ports.clock, trouble.ms)
  }
}

/** A program under a supervisor. */
export class Service {
  readonly program: Program
  /** The supervisor does not start the service before this time. */
  stoppedUntilMs = 0
  /** The partitions in which the last error named deleted records. */
  deletedIn: readonly number[] = []
  readonly #world: World
  #process: ServiceProcess | undefined
  #startCount = 0

  constructor(world: World, program: Program) {
    this.#world = world
    this.program = program
  }

  get isRunning(): boolean {
    return this.#process !== undefined
  }

  /** Starts the current release. A running instance stops after `overlapMs`, as in a rolling deployment. */
  async start(overlapMs = 0): Promise<void> {
    const { checker, cluster, report } = this.#world
    const old = this.#process
    const process = new ServiceProcess(this.#world, this.program.name, this.#startCount++ % 2)
    this.#process = process
    const isFirst = this.#startCount === 1
    if (isFirst) for (const reader of this.program.readers) checker.addReader(reader)
    this.#setRunning(true)
    this.program
      .run(process)
      .catch(async (cause: unknown) => this.#failed(process, cause))
      .catch((cause: unknown) => {
        report({ rule: 'DEFECT', message: `${this.program.name}: ${String(cause)}` })
      })
    // A group exists once it has told the cluster where it starts.
    if (isFirst) await sleep(cluster.sim.clock, commitMs)
    if (old === undefined) return
    await sleep(cluster.sim.clock, overlapMs)
    await this.#close(old)
    this.#setRunning(this.isRunning)
  }

  async stop(mode: 'close' | 'kill' = 'close'): Promise<void> {
    const process = this.#process
    if (process === undefined) return
    this.#process = undefined
    this.#setRunning(false)
    if (mode === 'close') await this.#close(process)
    else {
      process.machine.kill()
      for (const { name, source } of this.program.readers)
        if (source !== orders.name) this.#world.checker.workerKilled(name)
    }
  }

  async #failed(process: ServiceProcess, cause: unknown): Promise<void> {
    const { checker, note } = this.#world
    const { name, readers } = this.program
    if (!(cause instanceof SluiceError)) throw cause
    note(`services ended by ${cause.code}`, { name, message: cause.message })
    const named = readers.flatMap((reader) => checker.readerFailed(reader.name, cause.message))
    this.deletedIn = [...new Set([...this.deletedIn, ...named])]
    if (this.#process !== process) return
    this.#process = undefined
    this.#setRunning(false)
    await this.#close(process)
  }

  async #close({ client, machine }: ServiceProcess): Promise<void> {
    await client.close().catch((cause: unknown) => {
      if (!(cause instanceof SluiceError)) throw cause
      this.#world.note('failed closes', { message: cause.message })
    })
    machine.kill()
  }

  #setRunning(isRunning: boolean): void {
    for (const { name } of this.program.readers) this.#world.checker.setRunning(name, isRunning)
  }
}
