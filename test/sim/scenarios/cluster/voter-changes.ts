/**
 * Operator job that removes voters from the metadata quorum and adds them back, one at a time (KIP-853). At least two
 * voters remain, and at the end all controllers are voters again.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type BackgroundJob } from './job-runner.ts'

const timeoutMs = 2000
const voterCountMin = 2
const addShare = 0.6
const retryPauseMs = 200

interface VoterChangeOptions {
  readonly clock: Clock
  readonly controllers: readonly number[]
  /** Called after each committed change. */
  readonly onChange: () => void
}

export class VoterChanges implements BackgroundJob {
  readonly #client: PortableClient
  readonly #random: Random
  readonly #options: VoterChangeOptions

  constructor(client: PortableClient, random: Random, options: VoterChangeOptions) {
    this.#client = client
    this.#random = random
    this.#options = options
  }

  /** Adds or removes one voter. */
  async runOnce(): Promise<void> {
    const { admin } = this.#client
    const { voters, nonVoters } = await this.#describeVoters()
    const isAdding = nonVoters.length > 0 && this.#random.chance(addShare)
    const ids = isAdding ? nonVoters : voters
    const id = ids[this.#random.below(ids.length)]
    if (id === undefined) return
    if (!isAdding && voters.length <= voterCountMin) return
    await (isAdding ? admin.addVoter(id, { timeoutMs }) : admin.removeVoter(id, { timeoutMs }))
    this.#options.onChange()
  }

  /** Makes every controller a voter, retrying until it succeeds. */
  async close(): Promise<void> {
    for (;;) {
      try {
        const [id] = (await this.#describeVoters()).nonVoters
        if (id === undefined) return
        await this.#client.admin.addVoter(id, { timeoutMs })
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
        await sleep(this.#options.clock, retryPauseMs)
      }
    }
  }

  /** Returns the controllers that are currently voters, and the remaining controllers. */
  async #describeVoters(): Promise<{
    readonly voters: readonly number[]
    readonly nonVoters: readonly number[]
  }> {
    const described = await this.#client.admin.describeQuorum({ timeoutMs })
    const voters = described.voters.map((voter): number => voter.nodeId)
    return { voters, nonVoters: this.#options.controllers.filter((id) => !voters.includes(id)) }
  }
}
