/** A test fixture that runs group decisions without a log. Their records are replayed immediately, as if committed. */
import { type Outcome } from '../../../../../src/protocol/core/api/error-code.ts'
import { epoch, offset, type TopicId, topicId } from '../../../../../src/base/id.ts'
import { parseSettings } from '../../../../../src/config/parse.ts'
import { groupConfig, type GroupConfig } from '../../../../../src/config/settings/group-settings.ts'
import { type ClassicGroup } from '../../../../../src/log/coordinators/core/group/classic/classic-group.ts'
import { GroupStateMachine } from '../../../../../src/log/coordinators/core/group/group-state-machine.ts'
import { type GroupRecord } from '../../../../../src/log/coordinators/core/group/records.ts'
import { type GroupSettings } from '../../../../../src/log/coordinators/core/group/settings.ts'
import {
  type MemberAuthorizer,
  SubscriptionResolver,
} from '../../../../../src/log/coordinators/core/group/subscription-resolver.ts'
import { type GroupDecision } from '../../../../../src/log/coordinators/core/group/view.ts'
import {
  StoreReports,
  type StreamsView,
} from '../../../../../src/features/streams/core/coordinator/store-reports.ts'
import { emptyImage } from '../../../../../src/cluster/metadata/core/image/empty.ts'
import { type TopicImage } from '../../../../../src/cluster/metadata/core/image/image.ts'
import { idOf } from '../../../../golden/controller/controller-harness.ts'
import { streamsRules } from '../../../../../src/features/streams/core/coordinator/streams-rules.ts'
import { shareRules } from '../../../../../src/features/queues/core/coordinator/share-decisions.ts'
import { applyMirrorRules } from '../../../../../src/features/mirrors/core/group-offsets.ts'
import { rulesLookup } from '../../../../../src/log/coordinators/core/group/consumer/consumer-rules.ts'
import { groupRecordCodec } from '../../../../../src/log/coordinators/core/group/record-codec.ts'

/** Kafka's defaults, except that there is no initial rebalance delay. */
export const groupSettings: GroupSettings = {
  memberCountMax: 1000,
  classicSessionTimeoutMinMs: 6000,
  classicSessionTimeoutMaxMs: 1_800_000,
  initialRebalanceDelayMs: 0,
  offsetsRetentionMs: 7 * 86_400_000,
  offsetMetadataBytesMax: 4096,
  transactionTimeoutMsMax: 900_000,
}

const defaults = parseSettings([])
if (!defaults.ok) throw new Error(defaults.message)
const defaultConfig = groupConfig(emptyImage, { nodeId: 1, settings: defaults.settings }, '')

/** Returns the fixture's ID for a topic name. `incarnation` distinguishes recreated topics. */
export function topicIdOf(name: string, incarnation = 0): TopicId {
  return topicId(idOf(`${name}${incarnation === 0 ? '' : incarnation}`))
}

/** The formats of the features' group types. */
export const formats = [shareRules, streamsRules(() => new StoreReports())]
export const codec = groupRecordCodec(formats)

export class CoordinatorFixture {
  readonly groups = new GroupStateMachine(formats)
  readonly classic = new Map<string, ClassicGroup>()
  readonly storeReports = new StoreReports()
  readonly records: GroupRecord[] = []
  settings = groupSettings
  /** Overrides of the default config, for all groups. */
  config: Partial<GroupConfig> = {}
  nowMs = 0
  timeMs = 1_800_000_000_000
  #topics = new SubscriptionResolver(emptyImage)
  #images = emptyImage
  #authorizer: MemberAuthorizer | undefined

  /** Creates or resizes a topic. A partition count of 0 deletes it. */
  setTopic(name: string, partitionCount: number, incarnation = 0): void {
    const id = topicIdOf(name, incarnation)
    const partitions = Array.from({ length: partitionCount }, (): TopicImage['partitions'][0] => {
      const sets = { replicas: [], directories: [], isr: [], elr: [], lastKnownElr: [] }
      const changes = { addingReplicas: [], removingReplicas: [], uncleanElectionCount: 0 }
      return { ...sets, ...changes, leaderEpoch: epoch(0), partitionEpoch: 0 as never }
    })
    const { topics, topicIds } = this.#images
    const before = topicIds.get(name)
    const others = before === undefined ? topics : topics.delete(before)
    this.#images =
      partitionCount === 0
        ? { ...this.#images, topics: others, topicIds: topicIds.delete(name) }
        : {
            ...this.#images,
            topics: others.set(id, { id, name, partitions }),
            topicIds: topicIds.set(name, id),
          }
    this.#topics = new SubscriptionResolver(this.#images, this.#authorizer)
  }

  /** Sets the authorizer that limits which topics members may read. */
  setAuthorizer(authorizer: MemberAuthorizer): void {
    this.#authorizer = authorizer
    this.#topics = new SubscriptionResolver(this.#images, authorizer)
  }

  /** Returns the current input for decisions. */
  view(): StreamsView {
    const { groups, classic, storeReports, settings, nowMs, timeMs } = this
    const configOf = (): GroupConfig => ({ ...defaultConfig, ...this.config })
    return {
      groups,
      topics: this.#topics,
      classic,
      storeReports,
      shard: this,
      rulesOf: rulesLookup([shareRules, streamsRules(() => storeReports)]),
      commitRules: [{ fence: () => undefined, apply: applyMirrorRules }],
      settings,
      configOf,
      nowMs,
      timeMs,
    }
  }

  /** Runs a decision, replays its records and returns its response. */
  execute<T>(decide: (view: StreamsView) => GroupDecision<T>): Outcome<T> {
    const decision = decide(this.view())
    if (!decision.ok) return decision
    for (const record of decision.records) this.groups.replay(record)
    this.records.push(...decision.records)
    return { ok: true, value: decision.reply(offset(0)) }
  }

  /** Runs a decision and returns its error code, or undefined if it succeeded. */
  errorOf(decide: (view: StreamsView) => GroupDecision<unknown>): string | undefined {
    const outcome = this.execute(decide)
    return outcome.ok ? undefined : outcome.code
  }
}
