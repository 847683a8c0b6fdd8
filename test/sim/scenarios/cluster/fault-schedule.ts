/**
 * Injects seeded faults into a running cluster, one after another. Each fault ends after a random time. When the fault
 * phase is over, `heal` ends all remaining faults.
 *
 * Faults that destroy durable data hit at most one node per seed, because no invariant holds once all replicas of a
 * record are destroyed.
 */
import { type Random } from '../../../../src/base/random.ts'
import { segmentHeaderBytes } from '../../../../src/log/storage/files/segment-files.ts'
import { type ClusterNode, type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { ClockJumps } from './clock-jumps.ts'
import { type ClusterShape, type FaultKind } from '../../../../src/testkit/sim/cluster-shape.ts'
import { type Rollback, rollBackDisk } from './disk-rollback.ts'
import { WrongClock } from './wrong-clock.ts'
import { FileFaults } from './file-faults.ts'

const downMsMax = 2500
const cutMsMax = 2500
const pauseMsMax = 2000
const fullMsMax = 2000

export class FaultSchedule {
  readonly #cluster: SimCluster
  readonly #shape: ClusterShape
  readonly #random: Random
  readonly #counts = new Map<string, number>()
  readonly #faultyNode: ClusterNode | undefined
  readonly #rotRandom: Random
  readonly #dnsRandom: Random
  readonly #files: FileFaults
  readonly #clocks: ClockJumps
  readonly #wrongClock: WrongClock
  /**
   * The incarnation of the faulty node, and since when it has run without faults. Only then is its scrubber on
   * schedule.
   */
  #scrubbing: { readonly incarnation: number; readonly sinceMs: number } | undefined
  #isHealed = false
  /** Nodes in controlled shutdown, which cannot be cancelled, with the incarnation that is shutting down. */
  readonly #stopping = new Map<ClusterNode, number>()
  /** The log directory whose disk may fail. The broker's other directories stay online. */
  readonly #faultyDirectory: string

  constructor(cluster: SimCluster, shape: ClusterShape, random: Random) {
    this.#cluster = cluster
    this.#shape = shape
    this.#random = random
    this.#files = new FileFaults(cluster, shape.directories, random.fork('files'))
    this.#rotRandom = random.fork('rot')
    this.#dnsRandom = random.fork('dns')
    this.#clocks = new ClockJumps(cluster, random.fork('clocks'))
    this.#wrongClock = new WrongClock(cluster, random.fork('wrong-clock'))
    this.#faultyNode = cluster.nodes[random.below(cluster.nodes.length)]
    const { directories } = shape
    this.#faultyDirectory = directories[random.fork('directory').below(directories.length)] ?? ''
    const ofPageCache = random.fork('page cache')
    for (const { machine } of this.#cluster.nodes)
      machine.disk.cachedFraction = ofPageCache.below(3) / 2
  }

  /** Returns the number of injected faults by kind. */
  counts(): Readonly<Record<string, number>> {
    return {
      ...Object.fromEntries(this.#counts),
      'clock jumps': this.#clocks.count(),
      'wrong clocks': this.#wrongClock.count(),
    }
  }

  /** Injects faults, and resolves when the fault phase is over. */
  async run(onRollback: (rollback: Rollback) => void): Promise<void> {
    await Promise.all([this.#injectAll(), this.#rollBack(onRollback)])
  }

  async #rollBack(onRollback: (rollback: Rollback) => void): Promise<void> {
    const [cluster, shape, node] = [this.#cluster, this.#shape, this.#faultyNode]
    if (!shape.hasRollback || node === undefined) return
    this.#counts.set('rollbacks', 1)
    await rollBackDisk({ cluster, shape, node, random: this.#random.fork('rollback'), onRollback })
  }

  async #injectAll(): Promise<void> {
    const { scheduler } = this.#cluster
    const endAtMs = scheduler.nowMs() + this.#shape.faultsMs
    this.#scheduleBitRot()
    if (this.#shape.clockPauseMs !== undefined) this.#clocks.start(this.#shape.clockPauseMs)
    if (this.#shape.hasWrongClock === true)
      this.#wrongClock.start(this.#shape.faultsMs / 2, (node) => {
        this.#stop([node], 'kill')
      })
    while (this.#shape.faultKinds.length > 0 && scheduler.nowMs() < endAtMs) {
      await this.#pause(this.#shape.faultPauseMs * (0.2 + 1.6 * this.#random.next()))
      this.#injectNext()
    }
    if (scheduler.nowMs() < endAtMs) await this.#pause(endAtMs - scheduler.nowMs())
  }

  /** Ends all faults: restarts all nodes, and repairs all links and disks. Idempotent. */
  heal(): void {
    this.#isHealed = true
    this.#clocks.stop()
    this.#wrongClock.stop()
    const { network, nodes } = this.#cluster
    network.resetChance = 0
    network.links.delays = { ...network.links.delays, slowChance: 0 }
    network.links.healAll()
    this.#files.stop()
    for (const node of nodes) {
      node.machine.disk.faults.clear()
      node.machine.disk.capacityBytes = Infinity
      node.machine.disk.latencyFactor = this.#shape.diskLatencyFactor
      node.machine.process()?.resume()
      this.#cluster.start(node)
    }
    this.#restartFaultyNode()
    this.#scrubbedMs()
  }

  /** After `heal`: whether the node with bit rot has run long enough to scrub all of its records. */
  isScrubComplete(): boolean {
    const { rot } = this.#shape
    return rot === undefined || this.#scrubbedMs() > 3 * rot.scrubMs
  }

  /** Whether a node is in controlled shutdown. */
  isStopping(): boolean {
    return [...this.#stopping].some(([node, incarnation]) => node.incarnation === incarnation)
  }

  /** Returns how long the faulty node has run since it was first seen running after `heal`. */
  #scrubbedMs(): number {
    const node = this.#faultyNode
    if (node?.node === undefined) return 0
    const nowMs = this.#cluster.scheduler.nowMs()
    if (this.#scrubbing?.incarnation !== node.incarnation)
      this.#scrubbing = { incarnation: node.incarnation, sinceMs: nowMs }
    return nowMs - this.#scrubbing.sinceMs
  }

  /** Periodically flips bits in older records on the faulty disk. */
  #scheduleBitRot(): void {
    const { rot } = this.#shape
    if (rot === undefined) return
    this.#cluster.scheduler.after(rot.pauseMs * (0.2 + 1.6 * this.#rotRandom.next()), () => {
      if (this.#isHealed) return
      this.#flipBit()
      this.#scheduleBitRot()
    })
  }

  #flipBit(): void {
    const node = this.#faultyNode
    if (node === undefined) return
    const { disk } = node.machine
    const paths = disk.filePaths().filter((path) => isDataSegment(path))
    const path = paths[this.#rotRandom.below(Math.max(1, paths.length))]
    const entry = path === undefined ? undefined : disk.find(path)
    if (path === undefined || entry?.type !== 'file' || entry.inode.size < 1024) return
    // Spares the newest bytes: above the commit mark, repair is not guaranteed if corruption coincides with a crash.
    const position = segmentHeaderBytes + this.#rotRandom.below(Math.floor(entry.inode.size / 2))
    disk.flipBit(path, position, this.#rotRandom.below(8))
    this.#counts.set('rot', (this.#counts.get('rot') ?? 0) + 1)
    this.#cluster.telemetry.note(node.host, `fault: bit rot in ${path} at ${position}`)
  }

  /** A failed log directory stays offline until its process ends, so the broker must be restarted. */
  #restartFaultyNode(): void {
    const node = this.#faultyNode
    if (node === undefined || !this.#counts.has('disk-error')) return
    this.#cluster.stop(node, 'kill')
    this.#cluster.start(node)
  }

  #injectNext(): void {
    const kind = this.#shape.faultKinds[this.#random.below(this.#shape.faultKinds.length)]
    const node = this.#cluster.nodes[this.#random.below(this.#cluster.nodes.length)]
    if (kind === undefined || node === undefined) return
    this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + 1)
    this.#cluster.telemetry.note(node.host, `fault: ${kind}`)
    this.#cluster.scheduler.trace(kind)
    this.#inject(kind, node)
  }

  #inject(kind: FaultKind, node: ClusterNode): void {
    const { disk } = node.machine
    switch (kind) {
      case 'kill':
      case 'power-loss':
        this.#stop([node], kind)
        return
      case 'power-loss-all':
        this.#stop(this.#cluster.nodes, 'power-loss')
        return
      case 'isolate':
        this.#partition(node, ['in', 'out'])
        return
      case 'cut-one-way':
        this.#partition(node, [this.#random.chance(0.5) ? 'in' : 'out'])
        return
      case 'pause': {
        const process = node.machine.process()
        process?.pause()
        this.#afterRandomDelay(pauseMsMax, () => process?.resume())
        return
      }
      case 'reset':
        for (const other of this.#cluster.nodes)
          this.#cluster.network.resetBetween(node.host, other.host)
        return
      case 'disk-full':
        disk.capacityBytes = disk.usedBytes()
        this.#afterRandomDelay(fullMsMax, () => {
          disk.capacityBytes = Infinity
        })
        return
      case 'disk-error':
        this.#injectDiskError()
        return
      case 'sync-error':
        this.#files.failSync(node)
        return
      case 'no-descriptors':
        this.#files.exhaustDescriptors(node)
        return
      case 'shutdown':
        this.#shutdown(node)
        return
      case 'rolling-restart':
        this.#restartFrom(0)
        return
      case 'slow-disk':
        disk.latencyFactor = 1 + this.#random.below(200)
        this.#afterRandomDelay(cutMsMax, () => {
          disk.latencyFactor = this.#shape.diskLatencyFactor
        })
        return
    }
  }

  #stop(nodes: readonly ClusterNode[], mode: 'kill' | 'power-loss'): void {
    for (const node of nodes) {
      this.#cluster.stop(node, mode)
      this.#changeAddress(node)
      this.#afterRandomDelay(downMsMax, () => {
        this.#cluster.start(node)
      })
    }
  }

  #changeAddress({ host }: ClusterNode): void {
    const { dnsCacheMsMax } = this.#shape
    if (dnsCacheMsMax === undefined) return
    this.#counts.set('address changes', (this.#counts.get('address changes') ?? 0) + 1)
    this.#cluster.network.dns.changeAddress(host, () => this.#dnsRandom.below(dnsCacheMsMax))
  }

  #partition(node: ClusterNode, directions: readonly ('in' | 'out')[]): void {
    const { links } = this.#cluster.network
    const others = this.#cluster.nodes.filter((other) => other !== node && this.#random.chance(0.8))
    const pairs = others.flatMap(({ host }) =>
      directions.map((direction): readonly [string, string] =>
        direction === 'in' ? [host, node.host] : [node.host, host],
      ),
    )
    for (const [from, to] of pairs) links.cut(from, to)
    this.#afterRandomDelay(cutMsMax, () => {
      for (const [from, to] of pairs) links.heal(from, to)
    })
  }

  #injectDiskError(): void {
    const disk = this.#faultyNode?.machine.disk
    const on = this.#random.chance(0.5) ? 'write' : 'sync'
    const path = this.#random.chance(0.7) ? this.#faultyDirectory : '/metadata'
    disk?.faults.inject({ on, code: 'io', afterCount: this.#random.below(20), pathPrefix: path })
  }

  /** Performs a rolling restart, as an upgrade does. */
  #restartFrom(index: number): void {
    const node = this.#cluster.nodes[index]
    if (node === undefined || this.#isHealed) return
    this.#shutdown(node, () => {
      this.#afterRandomDelay(downMsMax, () => {
        this.#restartFrom(index + 1)
      })
    })
  }

  #shutdown(node: ClusterNode, then: () => void = () => undefined): void {
    const running = node.node
    if (running === undefined) return
    const { incarnation } = node
    const done = (): void => {
      this.#stopping.delete(node)
      if (node.incarnation !== incarnation) return
      this.#cluster.stop(node, 'kill')
      this.#changeAddress(node)
      this.#afterRandomDelay(downMsMax, () => {
        this.#cluster.start(node)
        then()
      })
    }
    node.shouldRun = false
    this.#stopping.set(node, incarnation)
    running.shutdown().then(done, done)
  }

  #afterRandomDelay(msMax: number, undo: () => void): void {
    this.#cluster.scheduler.after(50 + this.#random.next() * msMax, undo)
  }

  async #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#cluster.scheduler.after(ms, resolve)
    })
  }
}

function isDataSegment(path: string): boolean {
  return path.endsWith('.segment') && !path.startsWith('/metadata')
}
