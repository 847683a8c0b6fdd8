/**
 * One term as active controller: a `LeaderTerm` that runs the controller's state machine on the metadata log. Each
 * decision is appended as a separate batch, because an image is published for each.
 */
import { type Epoch } from '../../base/id.ts'
import { type Apis } from '../../protocol/core/api/apis.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type Controller } from './core/controller.ts'
import { type ControllerApi } from './core/controller-feature.ts'
import { type Decision } from './core/decision.ts'
import { encodeRecord } from '../metadata/core/record-codec.ts'
import { type MetadataRecord } from '../metadata/core/records/record.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { LeaderTerm } from '../../log/state-machine/leader-term.ts'
import { metadataLog, type ControllerLog, notController } from './controller-log.ts'

export interface ControllerTermOptions {
  readonly epoch: Epoch
  readonly controller: Controller
  readonly log: ControllerLog
  readonly clock: Clock
  readonly telemetry: Telemetry
}

/** The active controller in one quorum epoch. */
export class ControllerTerm {
  readonly #term: LeaderTerm<MetadataRecord>
  readonly #controller: Controller
  readonly #telemetry: Telemetry

  constructor({ epoch, controller, log, clock, telemetry }: ControllerTermOptions) {
    this.#controller = controller
    this.#telemetry = telemetry
    this.#term = new LeaderTerm({
      log: metadataLog(log, epoch),
      clock,
      endOffset: controller.image().offset,
      encode: (record) => ({ value: encodeRecord(record) }),
      replay: (records, offset) => {
        controller.replay(records, { offset, epoch })
      },
      lingerMs: 0,
      endedError: () => notController(log),
    })
  }

  /** The quorum epoch of this term. */
  get epoch(): Epoch {
    return this.#term.epoch
  }

  /** Aborted when the term ends. */
  get signal(): AbortSignal {
    return this.#term.signal
  }

  get controller(): Controller {
    return this.#controller
  }

  /** True while this node may make decisions. */
  isActive(): boolean {
    return this.#term.isActive()
  }

  /** Ends the term and discards its uncommitted state. */
  end(): void {
    this.#term.end()
  }

  async handle<A extends ControllerApi>(
    api: A,
    request: Apis[A]['request'],
  ): Promise<Outcome<Apis[A]['response']>> {
    return this.perform(() => this.#controller.decide(api, request))
  }

  /** Runs a decision, appends its records, and resolves once they are committed. */
  async perform<T>(decide: () => Decision<T>): Promise<Outcome<T>> {
    let records: readonly MetadataRecord[] = []
    const outcome = await this.#term.execute(() => {
      const decision = decide()
      if (decision.ok) records = decision.records
      return decision
    })
    if (outcome.ok) this.#logChanges(records)
    return outcome
  }

  #logChanges(records: readonly MetadataRecord[]): void {
    let leaderCount = 0
    let movedCount = 0
    for (const record of records) {
      if (record.type === 'broker-registration-change') {
        const { brokerId, isFenced, inControlledShutdown } = record
        this.#telemetry.log('info', 'broker-changed', { brokerId, isFenced, inControlledShutdown })
      }
      if (record.type === 'broker-demotion') {
        const { brokerId, demotion } = record
        if (demotion === undefined) this.#telemetry.log('info', 'broker-reinstated', { brokerId })
        else
          this.#telemetry.log('warn', 'broker-demoted', {
            brokerId,
            reason: demotion.cause,
            detail: demotion.detail,
          })
      }
      if (record.type !== 'partition-change') continue
      if (record.leader !== undefined) leaderCount += 1
      if (record.replicas !== undefined && record.removingReplicas?.length === 0) movedCount += 1
      if (record.isUnclean === true) {
        const { topicId, partition, leader } = record
        this.#telemetry.log('warn', 'unclean-election', { topicId, partition, leader })
      }
    }
    if (leaderCount > 0) this.#telemetry.log('info', 'leaders-changed', { leaderCount })
    if (movedCount > 0) this.#telemetry.log('info', 'reassignments-completed', { movedCount })
  }
}
