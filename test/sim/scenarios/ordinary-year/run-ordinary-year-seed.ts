/**
 * Runs one seed of the `ordinary-year` scenario: a shop lives through a year in which no hardware fails, with the
 * default settings of nodes and clients. Each step draws an event of ordinary life, trades, and lets time pass. Stops
 * and outages last for several steps, so they overlap with later events.
 */
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type NodesShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { runUntilViolation } from '../cluster/run-until-violation.ts'
import { type RunSeed } from '../run-seeds.ts'
import { wallStartMs } from '../../../../src/testkit/sim/runtime/sim-process.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { type SkipPace } from '../../../../src/testkit/sim/runtime/time-skipper.ts'
import { dayMs, YearCluster } from '../year/year-cluster.ts'
import { DeliveryChecker, lateMs } from './delivery-checker.ts'
import { Digests } from './digests.ts'
import { Operator } from './operator.ts'
import { analyticsProgram, programs, Service } from './services.ts'
import { createTopics, hourMs, oneOf, type World } from './shop.ts'
import { type Books, Storefront } from './storefront.ts'

const eventCountMax = 600_000
const shape: NodesShape = {
  nodes: [1, 2, 3].map((id) => ({ id, roles: ['broker', 'controller'] })),
  directories: ['/data'],
  delays: { usualMs: 0.2, slowChance: 0.01, slowMsMax: 50 },
  settings: {
    // A table needs a store that all nodes share.
    'remote.log.storage.url': 's3://bucket',
    // These are the defaults, which the simulator otherwise turns off.
    'broker.reachability.check.enable': 'true',
    'broker.demotion.enable': 'true',
  },
}
/** The checker prevents skips while a handler is due, so little else has to be simulated. */
const pace: SkipPace = {
  simulatedMsMax: 1000,
  headMs: 100,
  tailMs: 0,
  skipCountMin: 2,
  metadataSettleMs: 0,
}
/** An idle producer renews its transactional ID daily, but only between skips. The ID expires after seven days. */
const skipMsMax = 5.9 * dayMs
const endAtMs = wallStartMs + 365 * dayMs
/** The last days have no events, so that every backoff ends. */
const lastEventAtMs = endAtMs - 4 * dayMs
const gapsMs = [hourMs, 2 * dayMs, 9 * dayMs, 31 * dayMs, 50 * dayMs, 70 * dayMs]
const stopsMs = [hourMs, 2 * dayMs, 8 * dayMs, 16 * dayMs, 31 * dayMs]
const outagesMs = [10_000, hourMs, 3 * dayMs]
const pollMs = 100

export const runOrdinaryYearSeed: RunSeed = async ({ seed, host }) => {
  const scheduler = new SimScheduler({ seed: `ordinary-year/${seed}`, host })
  const violations: Violation[] = []
  const report = (violation: Violation): void => {
    violations.push(violation)
  }
  const cluster = new YearCluster(scheduler, { shape, pace, hasBackgroundTimers: true }, report)
  const checker = new DeliveryChecker(() => cluster.wallMs(), report)
  const counts: Record<string, number> = {}
  const world: World = {
    cluster,
    checker,
    digests: new Digests(checker),
    random: scheduler.random.fork('life'),
    troubles: new Map(),
    report,
    note: (event, fields) => {
      counts[event] = (counts[event] ?? 0) + 1
      const day = ((cluster.wallMs() - wallStartMs) / dayMs).toFixed(3)
      cluster.sim.telemetry.note('shop', event, { day, ...fields })
    },
    outageUntilMs: 0,
    release: 1,
  }
  await runUntilViolation(scheduler, violations, {
    inspect: () => undefined,
    main: async () => (await OrdinaryYear.start(world)).live(),
    eventCountMax,
  })
  return {
    seed,
    eventCount: scheduler.eventCount(),
    traceHash: scheduler.traceHash(),
    violations,
    counts: { ...counts, 'simulated seconds': Math.round(scheduler.nowMs() / 1000) },
    log: cluster.sim.telemetry.lines(),
  }
}

class OrdinaryYear {
  readonly #world: World
  readonly #operator: Operator
  readonly #books: Books
  readonly #services: Service[]
  #storefront: Storefront
  #groupCount = 0

  private constructor(world: World, operator: Operator, books: Books, storefront: Storefront) {
    this.#world = world
    this.#operator = operator
    this.#books = books
    this.#storefront = storefront
    this.#services = programs.map((program) => new Service(world, program))
  }

  static async start(world: World): Promise<OrdinaryYear> {
    await world.cluster.sim.format()
    await world.cluster.startAll()
    const operator = new Operator(world)
    await createTopics(operator.client)
    const books = { customers: new Map(), lastDueAtMs: lastEventAtMs, itemCount: 0 }
    const storefront = await Storefront.start(world, books)
    world.digests.scheduled(new Date(wallStartMs).getUTCFullYear())
    return new OrdinaryYear(world, operator, books, storefront)
  }

  async live(): Promise<readonly Violation[]> {
    const { cluster, checker, random } = this.#world
    this.#operator.client
      .connection()
      .ports.clock.skips?.limit(() => Math.min(skipMsMax, checker.dueInMs()))
    this.#watchProgress()
    await this.#supervise()
    while (cluster.wallMs() < lastEventAtMs) {
      if (random.chance(0.3)) await this.#storefront.addAlbum()
      await this.#drawEvent()
      await this.#storefront.trade(0.5)
      await this.#settle()
      await this.#passTime(oneOf(random, gapsMs))
      await this.#operator.checkRetention()
      await this.#supervise()
    }
    return this.#finish()
  }

  async #drawEvent(): Promise<void> {
    const { random, note } = this.#world
    const events = {
      'service stops': async () => this.#stopServices(),
      'cluster stops': async () => this.#stopCluster(),
      'rolling restarts': async () => this.#restartNodes(),
      deployments: async () => this.#deploy(),
      outages: async () => this.#beginOutage(),
      imports: async () => this.#import(),
      'partition changes': async () => this.#addPartitions(),
      'dead-letter reviews': async () => this.#retryDeadLetters(),
      'new groups': async () => this.#replaceAnalytics(),
      reports: async () => this.#storefront.addReport(random.chance(0.1) ? 35_000 : 300),
    }
    const [name, event] = oneOf(random, [
      ...Object.entries(events),
      ['service stops', events['service stops']] as const,
    ])
    note(name)
    await event()
  }

  /** Producers continue meanwhile. Now and then a process is killed, as at the end of its grace period. */
  async #stopServices(): Promise<void> {
    const { cluster, random } = this.#world
    const untilMs = cluster.wallMs() + oneOf(random, stopsMs)
    const mode = random.chance(0.05) ? 'kill' : 'close'
    const stopping = this.#services.filter(({ isRunning }) => isRunning && random.chance(0.6))
    for (const service of stopping) service.stoppedUntilMs = untilMs
    await this.#storefront.trade(0.5)
    await Promise.all(stopping.map(async (service) => service.stop(mode)))
    if (random.chance(0.2)) {
      // The stopped groups have no offset in this partition.
      await this.#operator.addPartition('orders')
      await this.#restartStorefront()
    }
  }

  /** The applications either stop first, or wait for the cluster. */
  async #stopCluster(): Promise<void> {
    const { cluster, checker, random } = this.#world
    await this.#storefront.trade(0.5)
    if (random.chance(0.5)) await Promise.all(this.#services.map(async (one) => one.stop()))
    const fromMs = cluster.wallMs()
    checker.setClusterRunning(false)
    await Promise.all(cluster.nodes.map(async (node) => cluster.stop(node, 'shutdown')))
    await cluster.idle(Math.max(0, Math.min(oneOf(random, stopsMs), lastEventAtMs - fromMs)))
    for (const node of cluster.nodes) {
      cluster.sim.start(node)
      await sleep(cluster.sim.clock, oneOf(random, [0, 0, 50, 1000]))
    }
    await cluster.until('the nodes to join', () => cluster.isInSync())
    checker.setClusterRunning(true)
    await this.#supervise()
  }

  async #restartNodes(): Promise<void> {
    const { cluster, checker } = this.#world
    for (const node of cluster.nodes) {
      const restart = async (): Promise<void> => {
        await cluster.stop(node, 'shutdown')
        checker.allowRepeats()
        cluster.sim.start(node)
        await cluster.until('the node to join', () => cluster.isInSync())
      }
      await Promise.all([this.#storefront.trade(0.3), restart()])
    }
  }

  /** The storefront goes first, so old workers meet the jobs of the new release. */
  async #deploy(): Promise<void> {
    const { cluster, random } = this.#world
    this.#world.release += 1
    await this.#restartStorefront()
    for (let left = 3; left > 0; left--) await this.#storefront.addMail()
    await sleep(cluster.sim.clock, random.below(500))
    const running = this.#services.filter(({ isRunning }) => isRunning)
    await Promise.all([
      this.#storefront.trade(0.5),
      ...running.map(async (service) => service.start(random.below(1000))),
    ])
    await this.#supervise()
  }

  async #restartStorefront(): Promise<void> {
    await this.#storefront.stop()
    this.#storefront = await Storefront.start(this.#world, this.#books)
  }

  async #beginOutage(): Promise<void> {
    const { cluster, random } = this.#world
    this.#world.outageUntilMs = cluster.wallMs() + oneOf(random, outagesMs)
    await this.#storefront.trade(0.3)
  }

  async #import(): Promise<void> {
    await this.#storefront.import()
    await this.#settle()
    await this.#passTime(hourMs)
    await this.#operator.checkRetention()
  }

  async #addPartitions(): Promise<void> {
    const topics = ['orders', 'visits', 'customers', 'thumbnails', 'mails', 'transfers']
    const growing = topics.filter(() => this.#world.random.chance(0.4))
    await Promise.all(growing.map(async (topic) => this.#operator.addPartition(topic)))
  }

  async #retryDeadLetters(): Promise<void> {
    await this.#settle()
    const running = this.#services.filter(({ isRunning }) => isRunning)
    const readers = running.flatMap(({ program }) => program.readers)
    await Promise.all(readers.map(async (reader) => this.#operator.retryDeadLetters(reader)))
  }

  /** A former group is abandoned once it has caught up, and is never deleted. */
  async #replaceAnalytics(): Promise<void> {
    await this.#storefront.trade(0.3)
    await this.#settle()
    for (const former of this.#services.slice(programs.length).filter((one) => one.isRunning)) {
      await former.stop()
      this.#services.splice(this.#services.indexOf(former), 1)
      this.#world.checker.removeReader(former.program.name, [])
    }
    const service = new Service(this.#world, analyticsProgram(`analytics-${this.#groupCount++}`))
    this.#services.push(service)
    await service.start()
  }

  /** Starts each service that has failed, or whose stop has ended. */
  async #supervise(): Promise<void> {
    const nowMs = this.#world.cluster.wallMs()
    const starting = this.#services.filter(
      (one) => !one.isRunning && one.stoppedUntilMs <= nowMs && one.deletedIn.length === 0,
    )
    await Promise.all(starting.map(async (service) => service.start()))
    await this.#settle()
  }

  /** Waits until the running services have handled what is due, and repairs the groups that have missed records. */
  async #settle(): Promise<void> {
    const { cluster, checker } = this.#world
    const needsReset = (service: Service): boolean =>
      service.deletedIn.length > 0 && service.stoppedUntilMs <= cluster.wallMs()
    const endMs = cluster.wallMs() + 10 * lateMs
    while (checker.dueInMs() <= 0 || this.#services.some(needsReset)) {
      if (cluster.wallMs() > endMs) throw new Error('a group still fails after its resets')
      await sleep(cluster.sim.clock, pollMs)
      for (const service of this.#services.filter(needsReset)) {
        await service.stop()
        if (await this.#operator.resetOffsets(service)) await service.start()
      }
    }
  }

  /** Lets up to `ms` pass, but no more than until the next stop ends. */
  async #passTime(ms: number): Promise<void> {
    const { cluster } = this.#world
    const nowMs = cluster.wallMs()
    const stopsLeftMs = this.#services.map(({ stoppedUntilMs }) => stoppedUntilMs - nowMs)
    const yearLeftMs = Math.max(0, lastEventAtMs - nowMs)
    await cluster.idle(Math.min(ms, yearLeftMs, ...stopsLeftMs.filter((leftMs) => leftMs > 0)))
  }

  #watchProgress(): void {
    const { cluster, checker } = this.#world
    checker.checkProgress()
    cluster.sim.clock.after(5000, () => {
      this.#watchProgress()
    })
  }

  /** Fixes every bug and starts every service. What is still unhandled then must be a dead letter. */
  async #finish(): Promise<readonly Violation[]> {
    const { cluster, troubles } = this.#world
    this.#world.outageUntilMs = 0
    troubles.clear()
    for (const service of this.#services) service.stoppedUntilMs = 0
    await this.#supervise()
    await cluster.idle(endAtMs - cluster.wallMs())
    await this.#supervise()
    await sleep(cluster.sim.clock, 1500)
    const readers = this.#services.flatMap(({ program }) => program.readers)
    await this.#operator.checkLedger(['billing', 'shipping'])
    await this.#operator.checkTable()
    for (const reader of readers) await this.#operator.retire(reader)
    return this.#operator.checkCustomers(this.#books.customers)
  }
}
