/**
 * Runs one seed of the `raft` scenario, which tests the Raft core alone. The network delays, drops and duplicates
 * messages and is partitioned, disks lose unsynced batches, and processes crash, pause and fail. The checker runs after
 * every event. When the faults have ended, all nodes must converge and make progress.
 */
import { Heap } from '../../../../src/base/heap.ts'
import { Defect, present } from '../../../../src/base/assert.ts'
import { seededRandom, type Random } from '../../../../src/base/random.ts'
import { type OutboundRequest } from '../../../../src/cluster/raft/core/ready.ts'
import { type SeedResult } from '../seed-result.ts'
import { RaftChecker } from './raft-checker.ts'
import { NetworkPartitions } from './network-partitions.ts'
import { lagMs, RaftCorruption } from './raft-corruption.ts'
import { RaftMembers } from './raft-members.ts'
import { type NodeEnvironment, type SimRaftNode, type SimResponse } from './raft-node.ts'
import { RaftOperator } from './raft-operator.ts'
import { type Action, actions, drawPlan, healedPlan, type RaftPlan } from './raft-plan.ts'
import { type SimBatch } from './sim-batch.ts'

interface SimEvent {
  readonly atMs: number
  readonly tieBreak: number
  readonly number: number
  /** The node that the event belongs to. Absent for events of the simulation itself. */
  readonly node: SimRaftNode | undefined
  /** The node's incarnation when the event was scheduled. A later incarnation does not receive it. */
  readonly incarnation: number
  readonly work: () => void
}

interface SimRequest {
  readonly to: SimRaftNode
  readonly request: OutboundRequest['request']
  readonly from: SimRaftNode
  readonly senderIncarnation: number
  readonly requestId: number
}

/** Work to schedule. It is skipped if `node` has crashed or restarted by then. */
interface Work {
  readonly node?: SimRaftNode
  readonly work: () => void
}

const requestTimeoutMs = 1000
const healMs = 12_000
const majorityMs = 12_000
const quietMs = 3000
const eventCountMax = 400_000

export async function runRaftSeed(options: { readonly seed: number }): Promise<SeedResult> {
  const world = new RaftSimulation(options.seed)
  return Promise.resolve(world.run())
}

class RaftSimulation {
  readonly #seed: number
  readonly #events = new Heap<SimEvent>(isBefore)
  readonly #network: Random
  readonly #ties: Random
  readonly #faults: Random
  readonly #disks: Random
  readonly #clients: Random
  readonly #members: RaftMembers
  readonly #operator: RaftOperator
  readonly #corruption: RaftCorruption
  readonly #checker: RaftChecker
  readonly #incoming = new Map<number, SimRequest>()
  readonly #outstanding = new Set<string>()
  readonly #acknowledged: SimBatch[] = []
  readonly #counts = new Map<string, number>()
  readonly #partitions = new NetworkPartitions()
  readonly #endMs: number
  #plan: RaftPlan
  #nowMs = 0
  #eventNumber = 0
  #incomingNumber = 0
  #batchId = 0
  #trace = 0x811c9dc5

  constructor(seed: number) {
    this.#seed = seed
    const random = seededRandom(`raft ${seed}`)
    this.#network = random.fork('network')
    this.#ties = random.fork('ties')
    this.#faults = random.fork('faults')
    this.#disks = random.fork('disks')
    this.#clients = random.fork('clients')
    this.#plan = drawPlan(random.fork('plan'))
    const majorityFirstMs = this.#plan.healsMajorityFirst ? majorityMs : 0
    this.#endMs = this.#plan.faultMs + majorityFirstMs + healMs
    this.#checker = new RaftChecker()
    this.#members = new RaftMembers(this.#plan, { random, world: this.#nodeEnvironment() })
    this.#checker.setNodes(this.#members.all())
    this.#operator = new RaftOperator({
      members: this.#members,
      checker: this.#checker,
      random: random.fork('operator'),
      replace: this.#replace.bind(this),
      cut: this.#partition.bind(this),
    })
    this.#corruption = new RaftCorruption({
      members: this.#members,
      operator: this.#operator,
      checker: this.#checker,
      random: this.#faults,
      voters: this.#voters.bind(this),
      isolate: (node, forMs) => {
        this.#isolate(node, this.#nowMs + forMs)
      },
      after: (delayMs, work) => {
        this.#at(this.#nowMs + delayMs, { work })
      },
      restart: this.#restartWithin.bind(this),
      count: this.#count.bind(this),
    })
  }

  run(): SeedResult {
    for (const node of this.#members.all()) node.start()
    for (const action of actions) this.#scheduleRecurring(action)
    if (this.#plan.losesSynced) {
      // The whole fault must begin before the healing, or it would use up the time for recovery.
      const latestMs = this.#plan.faultMs - lagMs - 1
      const atMs = Math.min(latestMs, this.#faults.next() * this.#plan.faultMs)
      this.#at(atMs, { work: this.#corruption.loseSynced.bind(this.#corruption) })
    }
    this.#runUntil(this.#plan.faultMs)
    this.#heal()
    if (this.#plan.healsMajorityFirst) this.#healMajority()
    const acknowledgedBefore = this.#acknowledged.length
    this.#runUntil(this.#endMs)
    this.#checkEnd(acknowledgedBefore)
    return {
      seed: this.#seed,
      eventCount: this.#eventNumber,
      traceHash: (this.#trace >>> 0).toString(16).padStart(8, '0'),
      violations: this.#checker.violations,
      counts: Object.fromEntries(this.#counts),
      log: [],
    }
  }

  #nodeEnvironment(): NodeEnvironment {
    return {
      nowMs: () => this.#nowMs,
      checker: this.#checker,
      schedule: (node, delayMs, work) => {
        this.#at(this.#nowMs + delayMs, { node, work })
      },
      syncMs: () => 0.2 + this.#disks.next() * this.#plan.syncMsMax,
      batchesPerFetchMax: () => this.#plan.batchesPerFetchMax,
      post: (node, send) => {
        this.#post(node, send)
      },
      reply: (node, incomingId, response) => {
        this.#reply(node, incomingId, response)
      },
      nextBatchId: () => ++this.#batchId,
      acknowledged: (batch) => {
        this.#acknowledged.push(batch)
        this.#count('acknowledged')
      },
      onVoterChangeResult: (response) => {
        // Deferred to a new event, because the checker only learns of the commit when the current event ends.
        this.#at(this.#nowMs, { work: this.#checker.votersChanged.bind(this.#checker, response) })
        this.#count(response.outcome.ok ? 'voters changed' : `change: ${response.outcome.code}`)
      },
    }
  }

  #at(atMs: number, task: Work): void {
    this.#events.push({
      atMs,
      tieBreak: this.#ties.next(),
      number: ++this.#eventNumber,
      node: task.node,
      incarnation: task.node?.incarnation() ?? 0,
      work: task.work,
    })
  }

  #runUntil(endMs: number): void {
    for (;;) {
      const event = this.#events.peek()
      if (event === undefined || event.atMs > endMs) break
      this.#events.pop()
      this.#nowMs = event.atMs
      this.#runEvent(event)
      if (this.#checker.violations.length > 0) return
      if (this.#eventNumber > eventCountMax) {
        this.#checker.report('liveness', `more than ${eventCountMax} events`)
        return
      }
    }
    this.#nowMs = endMs
  }

  #runEvent(event: SimEvent): void {
    const { node } = event
    if (node !== undefined) {
      if (!node.isUp() || node.incarnation() !== event.incarnation) return
      if (node.stalledUntilMs() > this.#nowMs) {
        this.#at(node.stalledUntilMs(), { node, work: event.work })
        return
      }
    }
    this.#fold(event.atMs * 1000, event.number, node?.key.nodeId ?? 0)
    try {
      event.work()
    } catch (error) {
      if (!(error instanceof Defect)) throw error
      this.#checker.report('defect', `node ${node?.key.nodeId ?? 0}: ${error.message}`)
    }
  }

  #fold(...parts: readonly number[]): void {
    for (const part of parts) {
      this.#trace = Math.imul(this.#trace ^ Math.floor(part), 0x01000193)
      this.#trace ^= this.#trace >>> 15
    }
  }

  #count(name: string): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1)
  }

  /** Schedules one kind of action as a Poisson process, which stops when its rate drops to zero. */
  #scheduleRecurring(action: Action): void {
    const random = seededRandom(`raft ${this.#seed} ${action}`)
    const rate = (): number =>
      action === 'clients' && this.#isQuiet() ? 0 : this.#plan.perSecond[action]
    const next = (): void => {
      const perMs = rate() / 1000
      if (perMs <= 0) return
      this.#at(this.#nowMs - Math.log(1 - random.next()) / perMs, {
        work: () => {
          if (rate() > 0) this.#perform(action)
          next()
        },
      })
    }
    next()
  }

  #perform(action: Action): void {
    if (action === 'clients') this.#propose()
    else if (action === 'crash') this.#crash()
    else if (action === 'stall') this.#stall()
    else if (action === 'cut') this.#partition()
    else if (action === 'halt') this.#halt()
    else if (action === 'resign') this.#resign()
    else if (action === 'change voters') this.#operator.changeVoters()
    else if (action === 'take snapshot') this.#takeSnapshot()
    else if (action === 'damage snapshot') this.#corruption.corruptSnapshot(this.#plan.losesState)
    else if (this.#operator.loseDisk()) this.#count('disks lost')
  }

  // Sends a request over the simulated network.

  #post(from: SimRaftNode, send: OutboundRequest): void {
    const to = this.#find(send)
    const name = `${from.key.nodeId}/${from.incarnation()}/${send.requestId}`
    this.#outstanding.add(name)
    const loss = (isRejected: boolean): Work => ({
      node: from,
      work: () => {
        if (!this.#outstanding.delete(name)) return
        from.step({ type: 'no-answer', requestId: send.requestId, isRejected })
      },
    })
    this.#at(this.#nowMs + requestTimeoutMs, loss(false))
    if (to === undefined || this.#partitions.isCut(from, to, this.#nowMs)) return
    if (!to.isUp()) {
      const isRejected = this.#network.chance(0.8)
      this.#at(this.#nowMs + this.#delayMs(), loss(isRejected))
      return
    }
    const { requestId, request } = send
    const incoming = { to, from, senderIncarnation: from.incarnation(), requestId, request }
    for (let copies = this.#copies(); copies > 0; copies--) {
      this.#at(this.#nowMs + this.#delayMs(), {
        node: to,
        work: () => {
          const incomingId = ++this.#incomingNumber
          this.#incoming.set(incomingId, incoming)
          to.step({ type: 'request', requestId: incomingId, request })
        },
      })
    }
  }

  #reply(from: SimRaftNode, incomingId: number, response: SimResponse): void {
    const incoming = this.#incoming.get(incomingId)
    if (incoming === undefined) return
    this.#incoming.delete(incomingId)
    const { request } = incoming
    if (response.api === 'vote' && response.isGranted && request.api === 'vote') {
      if (!request.isPreVote) {
        this.#checker.voted(from.key, request.epoch, request.candidate)
        if (this.#faults.chance(this.#plan.crashAfterVoteRate)) this.#crashSoon(from)
      }
    }
    const to = incoming.from
    if (
      this.#partitions.isCut(from, to, this.#nowMs) ||
      to.incarnation() !== incoming.senderIncarnation
    )
      return
    const name = `${to.key.nodeId}/${incoming.senderIncarnation}/${incoming.requestId}`
    for (let copies = this.#copies(); copies > 0; copies--) {
      this.#at(this.#nowMs + this.#delayMs(), {
        node: to,
        work: () => {
          if (this.#outstanding.delete(name)) to.onResponse(incoming.requestId, response)
        },
      })
    }
  }

  #find(send: OutboundRequest): SimRaftNode | undefined {
    const { to } = send
    if (to.type === 'node') return this.#members.byId(to.nodeId)
    const controllers = this.#members.controllers()
    return controllers[this.#network.below(controllers.length)]
  }

  /** Draws how many copies of a message arrive. */
  #copies(): number {
    if (this.#network.chance(this.#plan.dropRate)) return 0
    return this.#network.chance(this.#plan.duplicateRate) ? 2 : 1
  }

  #delayMs(): number {
    const ms = 0.1 + this.#network.next() * this.#plan.delayMsMax
    return this.#network.chance(this.#plan.stragglerRate) ? ms * 10 : ms
  }

  // Proposes records to a random node that considers itself the leader.

  #propose(): void {
    const leaders = this.#members.all().filter((node) => node.raft()?.status().role === 'leader')
    const leader = leaders[this.#clients.below(Math.max(1, leaders.length))]
    if (leader === undefined || leader.stalledUntilMs() > this.#nowMs) return
    if (leader.propose(1 + this.#clients.below(3))) this.#count('proposed')
  }

  #takeSnapshot(): void {
    const node = this.#randomNode()
    if (node?.isUp() !== true || node.stalledUntilMs() > this.#nowMs) return
    this.#count('snapshots')
    node.takeSnapshot(this.#plan.deletesPrefixes)
  }

  /** No records are proposed near the end of the run, so that all nodes can commit the existing ones. */
  #isQuiet(): boolean {
    return this.#nowMs > this.#endMs - quietMs
  }

  #randomNode(): SimRaftNode | undefined {
    const nodes = this.#members.all()
    return nodes[this.#faults.below(nodes.length)]
  }

  /** Cuts the power of a random node, the leader, or all nodes. */
  #crash(): void {
    const hitsAll = this.#faults.chance(0.05)
    const one = this.#faults.chance(0.4) ? this.#members.leader() : this.#randomNode()
    for (const node of hitsAll ? this.#members.all() : [one]) {
      if (node?.isUp() !== true) continue
      this.#count('crashes')
      this.#restartWithin(node, this.#faults.chance(0.5) ? 50 : 2000)
    }
  }

  #crashSoon(node: SimRaftNode): void {
    this.#at(this.#nowMs, {
      node,
      work: () => {
        this.#count('crashes after votes')
        this.#restartWithin(node, 20)
      },
    })
  }

  #restartWithin(node: SimRaftNode, downMsMax: number): void {
    this.#takeDown(node)
    this.#at(this.#nowMs + this.#faults.next() * downMsMax, {
      work: () => {
        if (!node.isUp() && this.#members.all().includes(node)) node.start()
      },
    })
  }

  /** Restarts a node with an empty disk, as a different replica. */
  #replace(lost: SimRaftNode): void {
    if (lost.isUp()) this.#takeDown(lost)
    const added = this.#members.replace(lost)
    this.#checker.setNodes(this.#members.all())
    this.#at(this.#nowMs + this.#faults.next() * 1000, {
      work: () => {
        if (!added.isUp()) added.start()
      },
    })
  }

  #takeDown(node: SimRaftNode): void {
    node.crash()
    this.#dropRequestsTo(node)
  }

  /** Most nodes that are waiting for a response from a dead process notice that the connection has closed. */
  #dropRequestsTo(node: SimRaftNode): void {
    for (const [incomingId, incoming] of this.#incoming) {
      if (incoming.to !== node) continue
      this.#incoming.delete(incomingId)
      const { from, senderIncarnation, requestId } = incoming
      if (from.incarnation() !== senderIncarnation || !this.#network.chance(0.8)) continue
      const name = `${from.key.nodeId}/${senderIncarnation}/${requestId}`
      this.#at(this.#nowMs + this.#delayMs(), {
        node: from,
        work: () => {
          if (this.#outstanding.delete(name)) {
            from.step({ type: 'no-answer', requestId, isRejected: false })
          }
        },
      })
    }
  }

  #stall(): void {
    this.#count('stalls')
    this.#randomNode()?.stall(this.#nowMs + this.#faults.next() * 3000)
  }

  /** Partitions one node from some of the others for a while, in one direction or both. */
  #partition(): void {
    this.#count('cuts')
    const one = this.#faults.chance(0.5) ? this.#members.leader() : this.#randomNode()
    const untilMs = this.#nowMs + this.#faults.next() * 4000
    const isOneWay = this.#faults.chance(0.4)
    for (const other of this.#members.all()) {
      if (one === undefined || other === one || this.#faults.chance(0.3)) continue
      this.#partitions.cut(one, other, untilMs)
      if (!isOneWay) this.#partitions.cut(other, one, untilMs)
    }
  }

  /** Fails a node's disk. The node stops participating until it is restarted. */
  #halt(): void {
    this.#count('halts')
    this.#randomNode()?.step({ type: 'halt' })
  }

  #resign(): void {
    this.#count('resigns')
    this.#members.leader()?.step({ type: 'resign' })
  }

  /** Ends all faults, and restarts nodes that are down or halted. */
  #heal(): void {
    this.#plan = healedPlan(this.#plan)
    this.#partitions.clear()
    for (const node of this.#members.all()) {
      if (node.isUp()) {
        if (node.raft()?.isHalted() !== true) continue
        node.crash()
        this.#dropRequestsTo(node)
      }
      node.start()
    }
  }

  /** Keeps one voter isolated. The others must elect a leader and acknowledge records without it. */
  #healMajority(): void {
    const voters = this.#voters()
    const leader = voters.find((node) => node.raft()?.status().role === 'leader')
    const isolated = leader ?? present(voters[this.#faults.below(voters.length)], 'a voter')
    const untilMs = this.#nowMs + majorityMs
    const canSpareOne = this.#operator.canSpareOne()
    this.#isolate(isolated, untilMs)
    this.#runUntil(untilMs - majorityMs / 2)
    const before = this.#acknowledged.length
    this.#runUntil(untilMs)
    // A voter that lost batches does not count until it has recovered them.
    const isIntact = voters.every((node) => node.raft()?.isBelowCommitMark() !== true)
    if (!isIntact || !canSpareOne) return
    if (this.#acknowledged.length === before && this.#checker.violations.length === 0) {
      this.#checker.report('liveness', 'a healed majority acknowledges nothing')
    }
  }

  /** Returns the voters of the committed voter set. */
  #voters(): readonly SimRaftNode[] {
    return this.#members.voters(this.#checker.voters() ?? this.#members.initialVoters)
  }

  #isolate(node: SimRaftNode, untilMs: number): void {
    this.#partitions.isolate(node, this.#members.all(), untilMs)
  }

  #checkEnd(acknowledgedBefore: number): void {
    if (this.#checker.violations.length > 0) return
    if (this.#acknowledged.length === acknowledgedBefore) {
      this.#checker.report('liveness', 'nothing was acknowledged after healing')
    }
    const statuses = this.#members.all().flatMap((node) => {
      const status = node.raft()?.status()
      return status === undefined ? [] : [{ node, status }]
    })
    this.#checker.finished(statuses)
    this.#checker.checkAcknowledged(this.#acknowledged)
  }
}

/** Orders events by time, then by a random number, then by sequence number. */
function isBefore(isolated: SimEvent, right: SimEvent): boolean {
  if (isolated.atMs !== right.atMs) return isolated.atMs < right.atMs
  if (isolated.tieBreak !== right.tieBreak) return isolated.tieBreak < right.tieBreak
  return isolated.number < right.number
}
