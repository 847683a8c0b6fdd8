/**
 * Runs one seed: an application writes while things fail, and the target is sampled after each step. The seed fixes the
 * statements and the faults, but not how far the connectors have got when one happens.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { listConnectors, resnapshotSource } from '../../../../src/features/postgres/sdk/index.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type Postgres } from '../../apps/postgres.ts'
import { Application } from './application.ts'
import { Connection } from './connection.ts'
import { Deployment, type Servers } from './deployment.ts'
import { type Disaster, type Outage, outages, type Plan } from './plan.ts'
import { createSql, markTable, pick } from './schema.ts'
import { States } from './states.ts'

const settleLimitMs = 120_000

/** What the source must say when its position is not in the server's history, or its slot has lost changes. */
const lostChanges = /(restored|promoted|failover|slot).*connector resnapshot/s

export class Life {
  readonly lines: string[] = []
  /** The steps whose state a sample has found in the target. */
  readonly #sampledSteps = new Set<number>()
  readonly #random: Random
  readonly #plan: Plan
  readonly #servers: Servers
  readonly #deployment: Deployment
  readonly #application: Application
  readonly #source: Connection
  readonly #target: Connection
  readonly #states: States
  readonly #startedAtMs = performance.now()
  #primary: Postgres
  #step = 0
  /** Whether an injected event may have taken changes from the source, which is the only reason to stop. */
  #mayStop = false
  /** Like `#mayStop`, but it lasts beyond the new snapshot, which cannot replace rows without a key. */
  #hasLostChanges = false
  /** The status shows a table's problem for a while after its remedy. */
  #hasDeletedTopic = false

  constructor(name: string, random: Random, plan: Plan, servers: Servers) {
    this.#random = random
    this.#plan = plan
    this.#servers = servers
    this.#primary = servers.source
    const urlOf = (): string => this.#primary.url(name)
    this.#source = new Connection(urlOf)
    this.#target = new Connection(() => servers.target.url(name))
    this.#deployment = new Deployment(name, plan, servers, this.#log)
    this.#application = new Application(plan.schema, {
      random: random.fork('application'),
      urlOf,
      log: this.#log,
      canChangeKeyless: plan.format === 'debezium',
    })
    this.#states = new States(
      { source: this.#source, target: this.#target },
      this.#deployment.views,
      plan.sink !== 'topics',
    )
  }

  /** Throws unless the target ends up equal to the source. */
  async run(): Promise<void> {
    const deployment = this.#deployment
    try {
      await deployment.createDatabases(createSql(this.#random.fork('tables'), this.#plan.schema))
      await this.#states.record(0)
      deployment.source.start()
      await this.#steps(15)
      await this.#awaitTopics()
      if (this.#plan.isCompacted) await deployment.compactSoon()
      await deployment.prepareTarget()
      this.#startAll()
      if (this.#plan.sink === 'dumped') await this.#awaitDefinitions()
      await this.#stepsWithOutages(30)
      for (const disaster of this.#plan.disasters) {
        this.#log(`DISASTER ${disaster}`)
        await this.#disasters[disaster]()
        await this.#stepsWithOutages(15)
      }
      await this.#stepsWithOutages(30)
      await this.#settle()
      await deployment.checkOmissions()
    } catch (error) {
      this.#log(await this.#states.differences().catch(String))
      throw error
    } finally {
      await deployment.remove()
      await this.#application.endSlow().catch(() => undefined)
      await this.#disconnect()
    }
  }

  readonly #log = (line: string): void => {
    const seconds = ((performance.now() - this.#startedAtMs) / 1000).toFixed(1)
    this.lines.push(`${seconds} s, step ${this.#step}: ${line}`)
  }

  /** A sink follows DDL once it has stored the source's definitions. Until then the dump must stay the source's schema. */
  async #awaitDefinitions(): Promise<void> {
    await this.#until('the sink has stored the definitions', async () => {
      await this.#observe()
      const schema = this.#plan.settings.includes('search_path = sales') ? 'sales' : 'public'
      const rows = await this.#target.query(`SELECT FROM ${schema}.sluice_offsets`).catch(() => [])
      return rows.length > 0
    })
    await this.#target.query('CHECKPOINT')
  }

  async #steps(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      this.#step += 1
      await this.#application.act(this.#step, this.#plan.hasDdl)
      await this.#states.record(this.#step)
      await pause(this.#random.below(150))
      await this.#observe()
    }
  }

  async #stepsWithOutages(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      if (this.#random.chance(0.06)) {
        const outage = pick(this.#random, outages)
        this.#log(`OUTAGE ${outage}`)
        await this.#outages[outage]()
      }
      if (this.#random.chance(0.04)) await this.#settle()
      await this.#steps(1)
    }
  }

  /** Samples the target, and acts as an operator if a connector has stopped. Returns whether the target is up to date. */
  async #observe(): Promise<boolean> {
    const { source, sinks } = this.#deployment
    const sample = await this.#states.sample()
    if (sample !== undefined && !this.#sampledSteps.has(sample.step)) {
      this.#log(`the target has the state of step ${sample.step}`)
      this.#sampledSteps.add(sample.step)
    }
    for (const { failure } of sinks)
      if (failure !== undefined) throw new Error(`a sink has stopped: ${failure}`)
    if (source.failure !== undefined) {
      if (!this.#mayStop || !lostChanges.test(source.failure))
        throw new Error(`the source has stopped without a reason: ${source.failure}`)
      // A supervisor may restart it first, when the WAL has passed its position.
      if (this.#random.fork(`restart ${this.lines.length}`).chance(0.7)) {
        this.#log('resnapshot')
        await this.#resnapshot()
        this.#mayStop = false
      }
      source.start()
    }
    return sample?.isLatest === true
  }

  async #resnapshot(): Promise<void> {
    await resnapshotSource(this.#servers.client, this.#deployment.name)
    this.#hasLostChanges = true
  }

  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    const deadlineMs = performance.now() + settleLimitMs
    for (let count = 1; !(await holds()); count++) {
      if (count % 15 === 0) await this.#checkTables()
      if (performance.now() > deadlineMs) throw new Error(`timed out waiting until ${what}`)
      await pause(200)
    }
  }

  /** A table that the source has stopped counts as a stop. */
  async #checkTables(): Promise<void> {
    const all = await listConnectors(this.#servers.client)
    const source = all.find(({ name }) => name === this.#deployment.name)
    const [failed] = source?.failedTables ?? []
    if (failed === undefined || this.#hasDeletedTopic) return
    const topic = /no primary key.*sluice topic delete ([\w.]+)/s.exec(failed.error)?.[1]
    if (topic === undefined || !(this.#hasLostChanges || this.#application.mayHaveRewrittenKeyless))
      throw new Error(`the source has stopped a table without a reason: ${failed.error}`)
    this.#log(`deleting ${topic}`)
    this.#hasDeletedTopic = true
    await this.#servers.client.admin.deleteTopic(topic)
  }

  /** The source first waits for open transactions. */
  async #awaitTopics(): Promise<void> {
    await this.#endSlow()
    const deployment = this.#deployment
    await this.#until('the topics exist', async () => {
      await this.#observe()
      const topics = new Set(
        (await this.#servers.client.admin.listTopics()).map(({ name }) => name),
      )
      return deployment.views.every((view) => topics.has(deployment.topicOf(view)))
    })
  }

  async #settle(): Promise<void> {
    await this.#endSlow()
    this.#log('SETTLE')
    await this.#source.query(`UPDATE ${markTable} SET n = ${++this.#step}`)
    await this.#states.record(this.#step)
    await this.#until('the target equals the source', async () => this.#observe())
    this.#mayStop = false
    this.#hasLostChanges = false
    this.#hasDeletedTopic = false
    this.#application.forgetDdl()
  }

  async #endSlow(): Promise<void> {
    await this.#application.endSlow()
    await this.#states.record(this.#step)
  }

  #startAll(): void {
    const { source, sinks } = this.#deployment
    for (const one of [source, ...sinks]) if (one.failure === undefined) one.start()
  }

  async #disconnect(): Promise<void> {
    await Promise.all([this.#application.disconnect(), this.#source.close(), this.#target.close()])
  }

  /** A restart may lose the source's last asynchronous commits. */
  async #restart<T>(work: () => Promise<T>): Promise<T> {
    await this.#disconnect()
    const result = await work()
    await this.#states.record(this.#step)
    return result
  }

  async #stop(which: 'source' | 'sink', stepCount: number): Promise<void> {
    const { source, sinks } = this.#deployment
    await (which === 'source' ? source : pick(this.#random, sinks)).kill()
    await this.#steps(stepCount)
    this.#startAll()
  }

  readonly #outages: Readonly<Record<Outage, () => Promise<void>>> = {
    'kill the source': async () => this.#stop('source', 0),
    'kill the sink': async () => this.#stop('sink', 0),
    'pause the source': async () => this.#stop('source', 15),
    'pause the sink': async () => this.#stop('sink', 15),
    'end the sessions': async () => {
      await pick(this.#random, [this.#source, this.#target]).query(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE 'sluice%' AND random() < 0.7",
      )
    },
    'crash the source database': async () => this.#restart(async () => this.#primary.crash()),
    'crash the target database': async () => {
      await this.#restart(async () => this.#servers.target.crash())
      if (this.#plan.settings.includes('synchronous_commit = off')) this.#states.allowEarlier()
    },
  }

  readonly #disasters: Readonly<Record<Disaster, () => Promise<void>>> = {
    'restore the source database': async () => {
      await this.#endSlow()
      const restore = await this.#restart(async () => this.#primary.saveDisk())
      await this.#rewind(restore)
    },
    'restore the target database': async () => {
      const restore = await this.#restart(async () => this.#servers.target.saveDisk())
      await this.#stepsWithOutages(15)
      await this.#restart(restore)
      this.#states.allowEarlier()
    },
    'promote a lagging standby': async () => this.#promote(true),
    'promote a synchronized standby': async () => this.#promote(false),
    'recreate the slot': async () => {
      await this.#settle()
      await this.#deployment.source.kill()
      await this.#steps(5)
      await this.#endSlow()
      const slot = `'sluice_${this.#deployment.name}'`
      await this.#source.query(
        `SELECT pg_terminate_backend(active_pid, 30000) FROM pg_replication_slots WHERE slot_name = ${slot}`,
      )
      await this.#source.query(`SELECT pg_drop_replication_slot(${slot})`)
      await this.#source.query(`SELECT pg_create_logical_replication_slot(${slot}, 'pgoutput')`)
      this.#mayStop = true
      this.#startAll()
    },
    'request a snapshot': async () => this.#resnapshot(),
    'restart the broker': async () => {
      const { cluster } = this.#servers.running
      await cluster.kill(1)
      await this.#steps(5)
      await cluster.start(1)
    },
  }

  /** Writes on, and then lets `goBack` return the source's database to its present state. */
  async #rewind(goBack: () => Promise<void>): Promise<void> {
    const { schema } = this.#application
    await this.#steps(15)
    await (this.#random.chance(0.5) ? this.#settle() : this.#endSlow())
    const isStopped = this.#random.chance(0.5)
    if (isStopped) await this.#deployment.source.kill()
    this.#log('going back')
    await this.#restart(goBack)
    this.#application.schema = schema
    this.#mayStop = true
    // The new WAL passes the source's position, so that LSNs no longer show the restore.
    if (isStopped) await this.#steps(25)
    await this.#source.query('SELECT pg_switch_wal()')
    this.#startAll()
  }

  async #promote(isLagging: boolean): Promise<void> {
    await this.#settle()
    const old = this.#primary
    const standby = await old.startStandby()
    this.#deployment.hosts = [old, standby]
    await this.#stop('source', 0)
    const hasSlot = old.majorVersion >= 17
    if (hasSlot && !isLagging)
      await old.execute(
        `ALTER SYSTEM SET synchronized_standby_slots = ${standby.slot}; SELECT pg_reload_conf()`,
      )
    await standby.catchUp()
    await this.#steps(10)
    await this.#endSlow()
    await standby.catchUp()
    const failOver = async (): Promise<void> => {
      await old.halt()
      if (isLagging) await standby.start()
      await standby.promote()
      this.#primary = standby
      this.#deployment.hosts = [standby]
    }
    if (isLagging) return standby.halt().then(async () => this.#rewind(failOver))
    await this.#restart(failOver)
    this.#mayStop = !hasSlot
  }
}
