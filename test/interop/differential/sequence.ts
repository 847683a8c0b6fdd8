/** A sequence is a family's setup followed by actions that a seed selects. */
import { compareSequence } from './compare.ts'
import { type Failovers } from './failovers.ts'
import { range } from './message.ts'
import { type Exchange, Session, type Target } from './session.ts'

const actionsPerFailover = 25

export interface Cluster {
  readonly target: Target
  readonly failovers: Failovers
}

export type Action = () => Promise<unknown>

/** The actions of one sequence, which share the state that they learn from responses. */
export interface Script {
  readonly setup: Action
  /** An action that is listed several times is chosen more often. */
  readonly actions: readonly Action[]
}

/** A kind of sequence. */
export interface Family {
  readonly name: string
  readonly nodeCount: 1 | 3
  readonly actionCount: number
  /** The number of its sequences for each seed of a campaign. */
  readonly weight: number
  /** Only reads get awkward values, so that a long sequence does not end at a write that differs. */
  readonly hasValidWrites: boolean
  /** Its leaders and coordinators move at regular intervals. */
  readonly hasFailovers: boolean
  /** Sluice runs as a process, whose controller listener has a real port. Both clusters create topics automatically. */
  readonly isProcess: boolean
  /** Compared requests go to the controller listener, if it serves their API. */
  readonly usesController: boolean
  readonly script: (session: Session) => Script
}

export interface Sequence {
  readonly family: Family
  readonly seed: number
  /** The indexes of the actions to perform. Default: all. */
  readonly actions?: readonly number[]
  /** Kafka's exchanges. The run ends when it has diverged from them. */
  readonly expected?: readonly Exchange[]
}

export function nameOf({ family, seed }: Sequence): string {
  return `${family.name}-${seed}`
}

/** Runs a sequence. A wait that times out ends it, with an exchange that says so. */
export async function runSequence(
  { target, failovers }: Cluster,
  sequence: Sequence,
): Promise<Exchange[]> {
  using _running = await failovers.enter()
  using session = new Session(target, { ...sequence.family, seed: sequence.seed })
  const { setup, actions } = sequence.family.script(session)
  const seed = nameOf(sequence)
  try {
    await session.perform(-1, seed, setup)
    for (const index of sequence.actions ?? range(sequence.family.actionCount)) {
      if (sequence.family.hasFailovers && (index + 1) % actionsPerFailover === 0)
        await failovers.failOver(session)
      const from = session.exchanges.length
      await session.perform(index, seed, async () => session.pick(actions)())
      const expected = sequence.expected?.slice(from, session.exchanges.length)
      if (expected && compareSequence(expected, session.exchanges.slice(from)).hasDiverged) break
    }
  } catch (cause) {
    if (!(cause instanceof Error) || !cause.message.startsWith('Timed out')) throw cause
    const response = { outcome: cause.message.replace(session.name(''), '~') }
    process.stderr.write(`${seed}: ${cause.message}\n`)
    const action = session.exchanges.at(-1)?.action ?? -1
    session.exchanges.push({
      action,
      api: 'wait',
      version: 0,
      input: 'valid',
      request: {},
      response,
    })
  }
  await session.deleteTopics()
  return session.exchanges
}
