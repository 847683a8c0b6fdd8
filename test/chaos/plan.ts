/**
 * Plans a run of chaos from its seed alone, to be printed before anything starts: the shape of the cluster,
 * and one strike after another. A strike is one fault, or two at a time. Each fault is aimed at a role; the
 * node that has this role is found when it strikes.
 */
import { type Random, seededRandom } from '../../src/base/random.ts'

/** Every way to break a cluster. */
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
  'clock-jump',
  'wiped-disk',
  'rolling-restart',
  'renewal',
  'withdrawal',
  'upgrade',
] as const

/** One of them. */
export type FaultKind = (typeof faultKinds)[number]

/** Whom a fault is for. `leader`: of the partition that the fault names; `one`: any node. */
export type Role = 'leader' | 'controller' | 'one' | 'everybody'

/** One fault to be. */
export interface PlannedFault {
  readonly kind: FaultKind
  readonly role: Role
  /** The partition of the work topic whose leader is struck. */
  readonly partition: number
  /**
   * How long the fault lasts at least, in ms. One that hits a minority of nodes lasts until the others have
   * worked on.
   */
  readonly forMs: number
  /** In [0, 1): settles whatever else the fault has to choose, such as how far a clock jumps. */
  readonly choice: number
}

/** One fault, or two at a time. */
export type Strike = readonly PlannedFault[]

/** One run. */
export interface ChaosPlan {
  readonly seed: string
  readonly brokerCount: 3 | 5
  /** Three controllers in processes of their own. */
  readonly isSplit: boolean
  /** Nodes reach each other through proxies of ours, which can delay: else the kernel breaks the network. */
  readonly hasProxies: boolean
  readonly partitionCount: number
  readonly producerCount: number
  /** The number of members in each of the two consumer groups. */
  readonly memberCount: number
  /** How long one of them lives on average until somebody ends it. */
  readonly memberLifeMs: number
  readonly strikes: readonly Strike[]
}

const rolesOf: Readonly<Record<FaultKind, readonly Role[]>> = {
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
  'full-disk': ['leader', 'one'],
  'clock-jump': ['leader', 'controller', 'everybody'],
  'wiped-disk': ['leader', 'one'],
  'rolling-restart': ['everybody'],
  renewal: ['everybody'],
  withdrawal: ['everybody'],
  upgrade: ['leader', 'controller', 'one'],
}

const strikeMsMin = 1000
const strikeMsMax = 7000
/** About how long a cluster takes to be whole again after a strike. */
const recoveryMs = 6000
const pairShare = 0.25
const memberLifeMs = 15_000

/** Draws the plan of `seed` for about `seconds`, from the faults that are possible where it runs. */
export function planChaos(options: {
  readonly seed: string
  readonly seconds: number
  readonly kinds: readonly FaultKind[]
  /** Without a network of its own in the kernel. */
  readonly isAlwaysProxied: boolean
  /** Replaces what the seed would decide. */
  readonly given?: Partial<Pick<ChaosPlan, 'partitionCount' | 'memberCount' | 'memberLifeMs'>>
}): ChaosPlan {
  const random = seededRandom(`chaos/${options.seed}`)
  const hasProxies = random.chance(0.5) || options.isAlwaysProxied
  const isSplit = random.chance(0.3)
  const kinds = options.kinds.filter((kind) => kind !== 'delay' || hasProxies)
  const strikes: Strike[] = []
  // Each kind once before any comes again, so that many short runs see them all.
  let left: FaultKind[] = []
  const draw = (): PlannedFault => {
    if (left.length === 0) left = [...kinds]
    const [kind = 'kill'] = left.splice(random.below(left.length), 1)
    return drawFault(kind, random)
  }
  for (let ms = 0; ms < options.seconds * 1000;) {
    const last = strikes.at(-1) ?? []
    const fault = draw()
    const isPair = random.chance(pairShare) && last.length === 1 && fault.kind !== 'upgrade'
    if (isPair && [...last, fault].every(({ role }) => role !== 'everybody')) {
      strikes.splice(-1, 1, [...last, fault])
      continue
    }
    // While one node is upgraded another is killed.
    strikes.push(
      fault.kind === 'upgrade' ? [fault, { ...drawFault('kill', random), role: 'one' }] : [fault],
    )
    ms += fault.forMs + recoveryMs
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
    strikes,
    ...options.given,
  }
}

/** The plan for people. */
export function printPlan(plan: ChaosPlan): string {
  const { brokerCount, isSplit, hasProxies, partitionCount, producerCount, memberCount } = plan
  const shape = isSplit ? `${brokerCount} brokers and 3 controllers` : `${brokerCount} nodes`
  const network = hasProxies ? ', connected by proxies' : ''
  const strikes = plan.strikes.map((strike, index) => {
    const faults = strike.map(
      ({ kind, role, partition, forMs }) =>
        `${kind} ${role}${role === 'leader' ? ` of ${partition % partitionCount}` : ''} ${(forMs / 1000).toFixed(1)} s`,
    )
    return `  ${index + 1}. ${faults.join(' with ')}`
  })
  return [
    `seed ${plan.seed}: ${shape}${network}, ${partitionCount} partitions, ${producerCount} producers, groups of ${memberCount}`,
    ...strikes,
  ].join('\n')
}

function drawFault(kind: FaultKind, random: Random): PlannedFault {
  const roles = rolesOf[kind]
  return {
    kind,
    role: roles[random.below(roles.length)] ?? 'one',
    partition: random.below(64),
    forMs: strikeMsMin + random.below(strikeMsMax - strikeMsMin),
    choice: random.next(),
  }
}
