/**
 * The controller's state machine, the counterpart of Kafka's `QuorumController`. `decide` reads the image and returns
 * records; `replay` applies appended records and is the only writer. The image here includes records that are appended
 * but not yet committed, so this object is discarded when the node loses leadership. `cluster/controller` appends, waits
 * for the commit and responds.
 */
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { type NodeConfigContext } from '../../../config/effective-config.ts'
import { applyRecords, type LogPosition } from '../../metadata/core/delta/apply.ts'
import { type MetadataImage } from '../../metadata/core/image/image.ts'
import { type MetadataRecord } from '../../metadata/core/records/record.ts'
import { decideHeartbeat } from './cluster/heartbeat.ts'
import { decideRegister, decideUnregister } from './cluster/register.ts'
import { decideFence, type FenceTarget } from './cluster/fencing.ts'
import { decideAlterConfigs } from './config/alter.ts'
import { type ClusterView, type Decision } from './decision.ts'
import { decideElectLeaders, decideRebalance } from './election/elect-leaders.ts'
import { decideUpdateFeatures, decideBootstrap } from './feature-levels.ts'
import { decideRestoreMetadata } from './lost-metadata/restore.ts'
import { decideSkipIdentifiers } from './lost-metadata/skip-identifiers.ts'
import { decideAllocateProducerIds } from './producer-ids.ts'
import { decideAlterReassignments, decideListReassignments } from './topics/reassign.ts'
import { decideAlterPartition } from './replication/alter-partition.ts'
import { decideCreateAcls, decideDeleteAcls, decideDescribeAcls } from './security/acls.ts'
import { decideDescribeResources } from './config/describe-resources.ts'
import { decideAlterUsers, decideDescribeUsers } from './security/users.ts'
import { decideCreatePartitions, decideDeleteTopics } from './topics/delete-and-grow.ts'
import { decideAddReplicas } from './topics/add-replicas.ts'
import { decideCreateTopics } from './topics/create.ts'
import { decideDemoteBroker, decideDemotions } from './demotion/demote.ts'
import { decided } from '../../../log/state-machine/core/state-machine.ts'
import { type BrokerDemotionRecord } from '../../metadata/core/records/broker.ts'
import {
  type ControllerApi,
  type ControllerFeature,
  type Deciders,
  type DecisionContext,
  type Decider,
} from './controller-feature.ts'
import { present } from '../../../base/assert.ts'

const deciders: Deciders = {
  'register-broker': decideRegister,
  'broker-heartbeat': decideHeartbeat,
  'alter-partition': decideAlterPartition,
  'create-topics': decideCreateTopics,
  'delete-topics': decideDeleteTopics,
  'create-partitions': decideCreatePartitions,
  'alter-configs': decideAlterConfigs,
  'elect-leaders': decideElectLeaders,
  'alter-reassignments': decideAlterReassignments,
  'list-reassignments': decideListReassignments,
  'unregister-broker': decideUnregister,
  'demote-broker': decideDemoteBroker,
  'report-health': (_, report, context) => decided([], context.reportHealth(report)),
  'update-features': decideUpdateFeatures,
  'restore-metadata': decideRestoreMetadata,
  'describe-acls': decideDescribeAcls,
  'create-acls': decideCreateAcls,
  'delete-acls': decideDeleteAcls,
  'describe-resources': decideDescribeResources,
  'describe-users': decideDescribeUsers,
  'alter-users': decideAlterUsers,
  'allocate-producer-ids': decideAllocateProducerIds,
}

/** The controller's state during one leader term. */
export class Controller {
  readonly #nodeConfig: NodeConfigContext
  readonly #context: DecisionContext
  readonly #features: readonly ControllerFeature[]
  readonly #deciders: Deciders
  #image: MetadataImage

  constructor(options: {
    readonly image: MetadataImage
    readonly nodeConfig: NodeConfigContext
    readonly context: DecisionContext
    readonly features: readonly ControllerFeature[]
  }) {
    this.#image = options.image
    this.#nodeConfig = options.nodeConfig
    this.#context = options.context
    this.#features = options.features
    this.#deciders = options.features.reduce((all, one) => ({ ...all, ...one.deciders }), deciders)
  }

  /** The committed image with all appended records applied. */
  image(): MetadataImage {
    return this.#image
  }

  /** Decides on a request without changing state. */
  decide<A extends ControllerApi>(
    api: A,
    request: Apis[A]['request'],
  ): Decision<Apis[A]['response']> {
    const decide = present<Decider<A>>(this.#deciders[api], `the decider of ${api}`)
    return decide(this.#view(), request, this.#context)
  }

  /** Decides to fence unresponsive brokers. */
  decideFence(...expired: readonly FenceTarget[]): ReturnType<typeof decideFence> {
    return decideFence(this.#view(), expired)
  }

  /** Decides to begin or end automatic demotions, and to move the partitions of demoted brokers. */
  decideDemotions(
    records: readonly BrokerDemotionRecord[],
    reportOf: Parameters<typeof decideDemotions>[2],
  ): ReturnType<typeof decideDemotions> {
    return decideDemotions(this.#view(), records, reportOf)
  }

  /** Decides on one step of automatic preferred leader election. */
  decideRebalance(): ReturnType<typeof decideRebalance> {
    return decideRebalance(this.#view(), this.#context)
  }

  /** Decides to add replicas to internal topics that are below their configured replication factor. */
  decideAddReplicas(): ReturnType<typeof decideAddReplicas> {
    return decideAddReplicas(this.#view(), this.#context)
  }

  /** Decides the bootstrap records of a new cluster. */
  decideBootstrap(first: readonly MetadataRecord[]): ReturnType<typeof decideBootstrap> {
    return decideBootstrap(this.#view(), first)
  }

  /** Decides to skip the epochs and producer IDs that lost metadata may have used. */
  decideSkipIdentifiers(): ReturnType<typeof decideSkipIdentifiers> {
    return decideSkipIdentifiers(this.#view())
  }

  /** Applies records that were appended at `at`. This is the only method that changes the image. */
  replay(records: readonly MetadataRecord[], at: LogPosition): void {
    this.#image = applyRecords(this.#image, records, at).image
  }

  #view(): ClusterView {
    return {
      image: this.#image,
      nodeConfig: this.#nodeConfig,
      features: this.#features,
      logReports: this.#context.logReports,
      isUnavailable: this.#context.isUnavailable,
    }
  }
}
