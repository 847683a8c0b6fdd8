/**
 * Derives the plan of a chaos run from its seed: the cluster topology and a sequence of steps. A step injects one
 * fault, or two at the same time. A fault targets a role, which is resolved to a node when the step runs, so the plan
 * can be printed before anything starts.
 */
import { present } from '../../src/base/assert.ts'
import { type Random, seededRandom } from '../../src/base/random.ts'

/** All kinds of faults, by the names that `--only` accepts. */
export const faultKinds = [
  'kill',
  'freeze',
  'pause',
  'restart',
  'cut',
  'cut-in',
  'cut-out',
  'ring',
  'loss',
  'reset',
  'delay',
  'slow',
  'full-disk',
  'hung-disk',
  'slow-disk',
  'clock-jump',
  'wiped-disk',
  'rolling-restart',
  'renewal',
  'withdrawal',
  'upgrade',
  'corruption',
  'demotion',
] as const

export type FaultKind = (typeof faultKinds)[number]

/** Faults that no client notices, each with the faults that may follow it. A kill follows if the run has none of those. */
const sequels: Readonly<Partial<Record<FaultKind, readonly FaultKind[]>>> = {
  corruption: ['kill', 'freeze', 'restart', 'cut', 'hung-disk', 'wiped-disk'],
  demotion: ['kill', 'freeze', 'cut', 'hung-disk', 'slow-disk', 'full-disk'],
}

/** Whether a fault is always the first of a pair. The cluster must stay available through such a pair. */
export function isStanding(kind: FaultKind): boolean {
  return kind in sequels
}

/** The target of a fault. `leader` is the leader of the fault's partition, and `one` is any single node. */
export type TargetRole = 'leader' | 'controller' | 'one' | 'everybody'

export interface PlannedFault {
  readonly kind: FaultKind
  readonly role: TargetRole
  /** Selects the partition of the work topic whose leader is the target. */
  readonly partition: number
  /**
   * The minimum duration of the fault. A fault on a minority of nodes also lasts until the other nodes have made
   * progress.
   */
  readonly durationMs: number
  /** A random number in [0, 1) for the fault's remaining decisions, such as the size of a clock jump. */
  readonly choice: number
}

/** One fault, or two concurrent faults. */
export type FaultStep = readonly PlannedFault[]

export interface ChaosPlan {
  readonly seed: string
  readonly brokerCount: 3 | 5
  /** Whether three dedicated controllers run in separate processes. */
  readonly isSplit: boolean
  /** Whether nodes connect through the harness's proxies, which can add delays. Otherwise the kernel injects faults. */
  readonly hasProxies: boolean
  readonly partitionCount: number
  readonly producerCount: number
  /** The number of members in each of the two consumer groups. */
  readonly memberCount: number
  /** The mean time between two kills of a group's members. */
  readonly memberLifeMs: number
  readonly steps: readonly FaultStep[]
}

const rolesOf: Readonly<Record<FaultKind, readonly TargetRole[]>> = {
  kill: ['leader', 'controller', 'one', 'everybody'],
  freeze: ['leader', 'controller', 'one'],
  pause: ['leader', 'controller', 'one', 'everybody'],
  restart: ['leader', 'controller', 'one'],
  cut: ['leader', 'controller', 'one'],
  'cut-in': ['leader', 'controller'],
  'cut-out': ['leader', 'controller'],
  ring: ['everybody'],
  loss: ['leader', 'everybody'],
  reset: ['leader', 'controller', 'everybody'],
  delay: ['leader', 'everybody'],
  slow: ['leader'],
  'full-disk': ['leader', 'controller', 'one'],
  'hung-disk': ['leader', 'controller', 'one'],
  'slow-disk': ['leader', 'controller', 'one'],
  'clock-jump': ['leader', 'controller', 'everybody'],
  'wiped-disk': ['leader', 'one'],
  'rolling-restart': ['everybody'],
  renewal: ['everybody'],
  withdrawal: ['everybody'],
  upgrade: ['leader', 'controller', 'one'],
  corruption: ['everybody'],
  demotion: ['one'],
}

const faultMsMin = 1000
const faultMsMax = 7000
/** The expected recovery time after a step, used to estimate the length of the plan. */
const recoveryMs = 6000
const pairShare = 0.25
const memberLifeMs = 15_000

/** Generates a plan from `seed`, using only the given kinds of faults. */
export function planChaos(options: {
  readonly seed: string
  /** The approximate length of the plan, or `each` for one step per kind. */
  readonly seconds: number | 'each'
  readonly kinds: readonly FaultKind[]
  /** True if the nodes have no network namespaces, so that only proxies can inject network faults. */
  readonly isAlwaysProxied: boolean
  /** Overrides values that the seed would otherwise determine. */
  readonly overrides?: Partial<Pick<ChaosPlan, 'partitionCount' | 'memberCount' | 'memberLifeMs'>>
}): ChaosPlan {
  const { seconds } = options
  const random = seededRandom(`chaos/${options.seed}`)
  const prefersProxies = random.chance(0.5)
  // Only proxies can inject a delay.
  const hasProxies =
    options.isAlwaysProxied ||
    (seconds === 'each'
      ? options.kinds.includes('delay')
      : prefersProxies || options.kinds.every((kind) => kind === 'delay'))
  const isSplit = random.chance(0.3)
  const kinds = options.kinds.filter((kind) => kind !== 'delay' || hasProxies)
  const steps: FaultStep[] = []
  // Use each kind once before repeating any, so that short runs cover all of them.
  let unusedKinds: FaultKind[] = []
  const draw = (): PlannedFault => {
    if (unusedKinds.length === 0) unusedKinds = [...kinds]
    const [kind] = unusedKinds.splice(random.below(unusedKinds.length), 1)
    return drawFault(present(kind, 'a kind of fault'), random)
  }
  const drawSequel = (standing: FaultKind): PlannedFault => {
    const possible = kinds.filter((kind) => sequels[standing]?.includes(kind) === true)
    const unused = possible.filter((kind) => unusedKinds.includes(kind))
    const choices = unused.length > 0 ? unused : possible
    const kind = choices[random.below(choices.length)] ?? 'kill'
    if (seconds !== 'each') unusedKinds = unusedKinds.filter((other) => other !== kind)
    const fault = drawFault(kind, random)
    return fault.role === 'everybody' ? { ...fault, role: 'one' } : fault
  }
  for (let ms = 0; seconds === 'each' ? steps.length < kinds.length : ms < seconds * 1000;) {
    const last = steps.at(-1) ?? []
    const fault = draw()
    if (isStanding(fault.kind)) {
      const sequel = drawSequel(fault.kind)
      steps.push([{ ...fault, durationMs: sequel.durationMs }, sequel])
      ms += sequel.durationMs + recoveryMs
      continue
    }
    // A run checks failover and availability only during a single fault, or after a standing one.
    const mayPair = seconds !== 'each' && last.length === 1 && fault.kind !== 'upgrade'
    const isPair = random.chance(pairShare) && mayPair
    if (isPair && [...last, fault].every(({ role }) => role !== 'everybody')) {
      steps.splice(-1, 1, [...last, fault])
      continue
    }
    // Another node is killed during an upgrade.
    steps.push(
      fault.kind === 'upgrade' ? [fault, { ...drawFault('kill', random), role: 'one' }] : [fault],
    )
    ms += fault.durationMs + recoveryMs
  }
  return {
    seed: options.seed,
    brokerCount: random.chance(0.3) && !isSplit ? 5 : 3,
    isSplit,
    hasProxies,
    partitionCount: 2 + random.below(5),
    producerCount: 1 + random.below(3),
    memberCount: 1 + random.below(3),
    memberLifeMs,
    steps,
    ...options.overrides,
  }
}

/** Formats a plan for the run's output. */
export function formatPlan(plan: ChaosPlan): string {
  const { brokerCount, isSplit, hasProxies, partitionCount, producerCount, memberCount } = plan
  const topology = isSplit ? `${brokerCount} brokers and 3 controllers` : `${brokerCount} nodes`
  const network = hasProxies ? ', connected by proxies' : ''
  const steps = plan.steps.map((step, index) => {
    const faults = step.map(
      ({ kind, role, partition, durationMs }) =>
        `${kind} ${role}${role === 'leader' ? ` of ${partition % partitionCount}` : ''} ${(durationMs / 1000).toFixed(1)} s`,
    )
    return `  ${index + 1}. ${faults.join(' with ')}`
  })
  return [
    `seed ${plan.seed}: ${topology}${network}, ${partitionCount} partitions, ${producerCount} producers, groups of ${memberCount}`,
    ...steps,
  ].join('\n')
}

function drawFault(kind: FaultKind, random: Random): PlannedFault {
  const roles = rolesOf[kind]
  return {
    kind,
    role: roles[random.below(roles.length)] ?? 'one',
    partition: random.below(64),
    durationMs: faultMsMin + random.below(faultMsMax - faultMsMin),
    choice: random.next(),
  }
}
