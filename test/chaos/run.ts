/**
 * Executes one chaos run: starts the workload, injects the planned faults step by step, and checks the results.
 *
 * A run fails if an invariant is violated, if a fault on a minority stops the other nodes, if the cluster does not
 * recover in time, or if a fault had no effect.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { type Random, seededRandom } from '../../src/base/random.ts'
import { type Client, type ClientOptions } from '../../src/app/sdk/index.ts'
import { clusterName, resourceTypes } from '../../src/protocol/core/security/acl.ts'
import { lastRelease } from '../rolling/releases.ts'
import { type Violation } from '../../src/testkit/sim/history.ts'
import { type Fault, type ActiveFault } from './faults/fault.ts'
import { clockJump, fullDisk, hungDisk, slowDisk } from './faults/host-faults.ts'
import { cut, cutIn, cutOut, delay, loss, reset, ring, slow } from './faults/network-faults.ts'
import { renewal, upgrade, withdrawal } from './faults/operator-faults.ts'
import {
  freeze,
  freezeCgroup,
  kill,
  restart,
  rollingRestart,
  wipedDisk,
} from './faults/process-faults.ts'
import { corruption, demotion } from './faults/standing-faults.ts'
import {
  type ChaosPlan,
  isStanding,
  type FaultKind,
  type PlannedFault,
  type FaultStep,
} from './plan.ts'
import { describeRoles, type ClusterRoles, workTopic } from './roles.ts'
import { password } from './cluster/security.ts'
import { type ChaosStore } from './cluster/object-store.ts'
import { type ChaosCluster } from './cluster/chaos-cluster.ts'
import { DeadlineError, type Until, untilExcludingStarvation } from './until.ts'
import { auxiliaryTopics } from './clients/auxiliary-clients.ts'
import { type TextTopic } from './clients/read-committed.ts'
import { startReassignment, awaitReassignment, type Reassignment } from './clients/reassignments.ts'
import { Workload } from './workload.ts'
import { quietClient } from './clients/quiet-client.ts'

/** The time limit for a failover, and for full recovery after a fault is healed. */
const recoveryMsMax = 30_000
const startMsMax = 600_000
/** The faults that only a demotion routes around. */
const diskFaults: readonly FaultKind[] = ['full-disk', 'hung-disk', 'slow-disk']

export interface ChaosResult {
  readonly violations: readonly Violation[]
  /** The number of injected faults of each kind. */
  readonly faults: ReadonlyMap<FaultKind, number>
  readonly acknowledged: number
  readonly unknown: number
  readonly read: number
  /** The longest time that the cluster took to recover. */
  readonly recoveryMsMax: number
  readonly history: Workload['history']
  /** The state of groups and transactions at the time the run failed. */
  readonly clientState: unknown
}

/** Runs a plan on a newly started cluster. */
export async function runChaos(
  plan: ChaosPlan,
  cluster: ChaosCluster,
  log: (line: string) => void,
  store?: ChaosStore,
): Promise<ChaosResult> {
  const run = new ChaosRun(plan, cluster, log)
  return run.execute(store)
}

interface TargetedFault {
  readonly fault: PlannedFault
  readonly ids: readonly number[]
}

class ChaosRun {
  readonly #plan: ChaosPlan
  readonly #cluster: ChaosCluster
  readonly #log: (line: string) => void
  readonly #admin: Client
  readonly #until: Until
  readonly #counts = new Map<FaultKind, number>()
  readonly #faults: Readonly<Record<FaultKind, Fault>>
  readonly #reassignmentRandom: Random
  #recoveryMs = 0

  constructor(plan: ChaosPlan, cluster: ChaosCluster, log: (line: string) => void) {
    this.#plan = plan
    this.#cluster = cluster
    this.#log = log
    this.#until = untilExcludingStarvation(async () => cluster.starvedMs())
    this.#admin = quietClient(this.#clientOptions('admin'), 'chaos')
    this.#reassignmentRandom = seededRandom(`moves/${plan.seed}`)
    const isHealthy = async (): Promise<void> => this.#untilHealthy(recoveryMsMax)
    const operator = { client: this.#admin, until: this.#until, untilHealthy: isHealthy }
    this.#faults = {
      kill,
      freeze,
      restart,
      cut,
      ring,
      loss,
      reset,
      delay,
      slow,
      pause: freezeCgroup,
      'cut-in': cutIn,
      'cut-out': cutOut,
      'full-disk': fullDisk,
      'hung-disk': hungDisk,
      'slow-disk': slowDisk,
      'clock-jump': clockJump,
      'wiped-disk': wipedDisk,
      'rolling-restart': rollingRestart(isHealthy),
      renewal: renewal(operator),
      withdrawal: withdrawal(operator),
      upgrade: upgrade(operator),
      corruption: corruption(operator),
      demotion: demotion(operator),
    }
  }

  async execute(store: ChaosStore | undefined): Promise<ChaosResult> {
    const violations: Violation[] = []
    const work = { name: workTopic, partitionCount: this.#plan.partitionCount }
    for (const topic of [work, ...auxiliaryTopics])
      await this.#createTopic(topic, store?.topicConfig ?? {})
    await this.#untilHealthy(startMsMax)
    if (this.#cluster.security !== undefined) await this.#authorizeWorker()
    if (this.#hasUpgrade()) await this.#downgradeMetadataVersion()
    const workload = new Workload(this.#plan, this.#clientOptions('worker'))
    let clientState: unknown
    try {
      for (const [index, step] of this.#plan.steps.entries())
        await this.#runStep(step, { number: index + 1, workload })
      violations.push(...(await workload.finish(this.#until)))
      this.#log(`  ${workload.summary()}`)
      if (store !== undefined) this.#log(`  ${store.summary()}`)
      violations.push(...(store?.violations() ?? []))
    } catch (cause) {
      clientState = await workload.describeState()
      violations.push(...workload.checker.violations())
      if (cause instanceof DeadlineError)
        violations.push({ rule: 'liveness', message: cause.message })
      else violations.push({ rule: 'run', message: errorText(cause) })
    }
    await workload.close().catch((cause: unknown) => {
      violations.push({ rule: 'client', message: errorText(cause) })
    })
    await this.#admin.close()
    const { ok, info, read } = workload.checker.counts()
    return {
      violations,
      faults: this.#counts,
      acknowledged: ok,
      unknown: info,
      read,
      recoveryMsMax: this.#recoveryMs,
      history: workload.history,
      clientState,
    }
  }

  #hasUpgrade(): boolean {
    return this.#plan.steps.flat().some(({ kind }) => kind === 'upgrade')
  }

  #clientOptions(user: string): ClientOptions {
    const { bootstrap, security } = this.#cluster
    return security?.clientOptions(bootstrap, user) ?? { bootstrap }
  }

  /** The workload's user is not a super user, so that every one of its requests is checked against ACLs. */
  async #authorizeWorker(): Promise<void> {
    const { users, acls } = this.#admin.admin
    const acl = { principal: 'User:worker', operation: 'all' } as const
    await this.#until('the worker user and its ACLs are created', startMsMax, async () => {
      await users.set('worker', password)
      await acls.add(
        resourceTypes.map((resourceType) => ({
          ...acl,
          resourceType,
          name: resourceType === 'cluster' ? clusterName : '*',
        })),
      )
      return true
    })
    for (const bootstrap of this.#cluster.bootstrap.split(',')) {
      await using worker = quietClient({ ...this.#clientOptions('worker'), bootstrap }, 'chaos')
      await this.#until(`${bootstrap} authorizes the worker user`, startMsMax, async () =>
        worker.admin.describeTopic(workTopic),
      )
    }
  }

  /** Emulates a cluster that was upgraded but whose feature levels have not been raised yet. */
  async #downgradeMetadataVersion(): Promise<void> {
    const levels = { 'metadata.version': lastRelease.level }
    await this.#until(
      'metadata.version is lowered to that of the last release',
      startMsMax,
      async () => this.#admin.admin.updateFeatures(levels, { mayLower: true }).then(() => true),
    )
  }

  async #createTopic(
    { name, partitionCount }: TextTopic,
    config: ChaosStore['topicConfig'],
  ): Promise<void> {
    await this.#until(`${name} is created`, startMsMax, async () =>
      this.#admin.admin.createTopic(name, {
        partitions: partitionCount,
        replicationFactor: 3,
        config,
        ifNotExists: true,
        timeoutMs: 5000,
      }),
    )
  }

  async #runStep(
    step: FaultStep,
    { number, workload }: { readonly number: number; readonly workload: Workload },
  ): Promise<void> {
    const before = await describeRoles(this.#admin, this.#until)
    const targeted = this.#resolveTargets(step, before)
    const reassignment = await this.#startReassignment(step)
    const names = targeted.map(
      ({ fault, ids }) => `${fault.kind} ${fault.role} (${ids.join(', ')})`,
    )
    let atMs = performance.now()
    const activeFaults: ActiveFault[] = []
    const observations: string[] = []
    let probed: Promise<void> | undefined
    try {
      for (const { fault, ids } of targeted) {
        activeFaults.push(
          await this.#faults[fault.kind](this.#cluster, { ids, choice: fault.choice }),
        )
        this.#counts.set(fault.kind, (this.#counts.get(fault.kind) ?? 0) + 1)
        if (isStanding(fault.kind)) atMs = performance.now()
      }
      // A slow leader may keep its ISR while it commits too late for the short timeouts of the other producers.
      if (step.some(({ kind }) => kind === 'slow')) probed = workload.probe()
      await pause(Math.max(...step.map(({ durationMs }) => durationMs)))
      const [only, ...others] = targeted.filter(({ fault }) => !isStanding(fault.kind))
      if (others.length === 0 && only?.ids.length === 1)
        observations.push(
          ...(await this.#expectAvailability({ ...only, activeFaults, before }, workload, atMs)),
        )
      for (const one of activeFaults) await one.verify?.()
    } finally {
      for (const one of activeFaults) observations.push(await one.heal())
    }
    const healedAtMs = performance.now()
    await probed
    await this.#untilHealthy(recoveryMsMax, () => workload.stalledSince(healedAtMs))
    for (const one of activeFaults) await one.verify?.()
    if (reassignment !== undefined)
      observations.push(
        await awaitReassignment(this.#admin, this.#until, {
          ...reassignment,
          limitMs: recoveryMsMax,
        }),
      )
    const recoveryMs = performance.now() - healedAtMs
    this.#recoveryMs = Math.max(this.#recoveryMs, recoveryMs)
    const recovered = `recovered after ${(recoveryMs / 1000).toFixed(1)} s`
    this.#log(`  ${number}. ${names.join(' with ')}: ${[...observations, recovered].join('; ')}`)
    const [violation] = [...workload.checker.violations(), ...(await workload.audit(this.#until))]
    if (violation !== undefined) throw new Error(`${violation.rule}: ${violation.message}`)
  }

  /**
   * Starts a reassignment just before the faults, unless a full disk could prevent the new replica from catching up.
   */
  async #startReassignment(step: FaultStep): Promise<Reassignment | undefined> {
    if (step.some(({ kind }) => kind === 'full-disk')) return undefined
    const brokers = this.#cluster.nodes.filter(({ isBroker }) => isBroker).map(({ id }) => id)
    const { partitionCount } = this.#plan
    return startReassignment(this.#admin, this.#until, {
      brokers,
      partitionCount,
      random: this.#reassignmentRandom,
    })
  }

  /** After a fault on one node, expects its role to fail over and all partitions to keep accepting records. */
  async #expectAvailability(
    {
      fault,
      ids,
      activeFaults,
      before,
    }: TargetedFault & {
      readonly activeFaults: readonly ActiveFault[]
      readonly before: ClusterRoles
    },
    workload: Workload,
    sinceMs: number,
  ): Promise<readonly string[]> {
    const observations: string[] = []
    const elapsed = (): string => `after ${((performance.now() - sinceMs) / 1000).toFixed(1)} s`
    const forcesFailover = activeFaults.some((one) => one.forcesFailover)
    const [victim] = ids
    const index = fault.partition % this.#plan.partitionCount
    if (diskFaults.includes(fault.kind)) {
      const { cause } = await this.#until(`${victim} is demoted`, recoveryMsMax, async () => {
        const { brokers } = await this.#admin.admin.describeCluster({ timeoutMs: 5000 })
        return brokers.find(({ id }) => id === victim)?.demotion
      })
      observations.push(`demoted (${cause}) ${elapsed()}`)
    }
    if (forcesFailover && fault.role === 'leader') {
      const epoch = before.partitions[index]?.leaderEpoch ?? 0
      const now = await this.#until(
        `partition ${index} has a new leader`,
        recoveryMsMax,
        async () => {
          const { leader, leaderEpoch } =
            (await describeRoles(this.#admin, this.#until)).partitions[index] ?? {}
          return leader !== undefined && (leaderEpoch ?? 0) > epoch ? leader : undefined
        },
      )
      observations.push(`${now} leads ${index} ${elapsed()}`)
    }
    if (forcesFailover && fault.role === 'controller') {
      const now = await this.#until('a new controller is elected', recoveryMsMax, async () => {
        const { controller } = await describeRoles(this.#admin, this.#until)
        return controller === victim ? undefined : controller
      })
      observations.push(`${now} is controller ${elapsed()}`)
    }
    await this.#until('the other nodes keep accepting records', recoveryMsMax, async () =>
      Promise.resolve(workload.stalledSince(sinceMs).length === 0 || undefined),
    )
    return [...observations, `writes resumed ${elapsed()}`]
  }

  /** Resolves each fault's role to nodes. Two concurrent faults never target the same node. */
  #resolveTargets(step: FaultStep, now: ClusterRoles): readonly TargetedFault[] {
    const taken = new Set<number>()
    const { nodes } = this.#cluster
    return step.map((fault) => {
      const { kind, role, partition, choice } = fault
      const needsBroker = diskFaults.includes(kind) || kind === 'wiped-disk' || kind === 'demotion'
      const candidates = nodes.filter(
        ({ id, isBroker }) => !taken.has(id) && (isBroker || !needsBroker),
      )
      const any = candidates[Math.floor(choice * candidates.length)]?.id ?? 1
      const holder = {
        leader: now.partitions[partition % this.#plan.partitionCount]?.leader,
        controller: now.controller,
        one: any,
        everybody: undefined,
      }[role]
      const isFree = holder !== undefined && candidates.some(({ id }) => id === holder)
      const ids = role === 'everybody' ? nodes.map(({ id }) => id) : [isFree ? holder : any]
      if (kind !== 'corruption') for (const id of ids) taken.add(id)
      return { fault, ids }
    })
  }

  /** Waits until every broker is unfenced, every replica is in sync and no partition is stalled. */
  async #untilHealthy(limitMs: number, stalled: () => readonly number[] = () => []): Promise<void> {
    const brokerCount = this.#cluster.nodes.filter(({ isBroker }) => isBroker).length
    let lastSeen = ''
    const check = async (): Promise<true | undefined> => {
      const { brokers, topics } = await this.#admin.admin.describeCluster({
        topics: 'all',
        timeoutMs: 5000,
      })
      // The delay before a broker returns doubles with each demotion, and would soon exceed any limit here.
      for (const { id, demotion } of brokers)
        if (demotion !== undefined) await this.#admin.admin.reinstateBroker(id, { timeoutMs: 5000 })
      const serving = brokers.filter(({ isFenced }) => !isFenced).map(({ id }) => id)
      const work = topics.find(({ name }) => name === workTopic)
      const behind = work?.partitions.filter(
        ({ isr, replicas, leader }) => leader === undefined || isr.length < replicas.length,
      )
      lastSeen = JSON.stringify({ serving, behind, silent: stalled() })
      const isHealthy = serving.length === brokerCount && behind?.length === 0
      return isHealthy && stalled().length === 0 ? true : undefined
    }
    const what =
      'every broker is unfenced, every replica is in sync, every partition accepts records'
    await this.#until(what, limitMs, check).catch((cause: unknown) => {
      throw cause instanceof DeadlineError
        ? new DeadlineError(`${cause.message}; last seen: ${lastSeen}`)
        : cause
    })
  }
}

function errorText(cause: unknown): string {
  return cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)
}
