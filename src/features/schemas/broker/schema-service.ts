/** Runs the schema registry on a broker, reserves its topic, and validates the records of topics that require a schema. */
import { type ServiceDeps } from '../../../log/broker/broker-feature.ts'
import {
  type SchemaLookups,
  type BrokerService,
  type ServiceHandler,
  type ServiceHandlers,
} from '../../../log/broker/broker-services.ts'
import { catchUp, requireCurrent, whenApplied } from '../../../log/broker/handlers/catch-up.ts'
import { forward } from '../../../log/broker/handlers/forward.ts'
import { stateMachineLog } from '../../../log/partitions/state-machine-log.ts'
import { type WritePolicySource } from '../../../log/partitions/write-policies.ts'
import { CoordinatorRuntime } from '../../../log/state-machine/coordinator-runtime.ts'
import { reject } from '../../../protocol/core/api/error-code.ts'
import { schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type RegistryApi } from '../core/api/schemas.ts'
import { isRegistryTopic } from '../core/schemas-topic.ts'
import { validationKeys } from '../settings.ts'
import { SchemaRegistry } from './schema-registry.ts'
import { subjectOf } from '../../../protocol/core/record/schema-id.ts'
import {
  compression,
  forEachBatch,
  withCompressedRecords,
} from '../../../protocol/core/record/batch-header.ts'
import { inflateBatch } from '../../../ports/compressor.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type ReplicaLog } from '../../../log/state-machine/replica-log.ts'

export class SchemaService implements BrokerService {
  readonly registry: SchemaRegistry
  readonly writePolicies: readonly WritePolicySource[]
  readonly #deps: ServiceDeps

  readonly handlers: ServiceHandlers<RegistryApi | 'take-over-schemas'> = {
    'register-schema': this.#handlerOf('register-schema'),
    'look-up-schema': this.#handlerOf('look-up-schema'),
    'check-schema': this.#handlerOf('check-schema'),
    'get-schema': this.#handlerOf('get-schema'),
    'list-schemas': this.#handlerOf('list-schemas'),
    'delete-schemas': this.#handlerOf('delete-schemas'),
    'describe-schema-registry': this.#handlerOf('describe-schema-registry'),
    'configure-schemas': this.#handlerOf('configure-schemas'),
    'take-over-schemas': async (request, context) => {
      const outcome = await forward(this.#deps, 'take-over-schemas', request, context)
      return whenApplied(this.#deps, outcome, context)
    },
  }

  readonly schemas: SchemaLookups = {
    isRegistryTopic: (topic) => isRegistryTopic(this.#deps.metadata.current(), topic),
    settingOf: (config, side) => (config[validationKeys[side]] ? validationKeys[side] : undefined),
    subjectOf,
    idsOf: async (subject, deadlineAtMs) => {
      const listed = await this.registry.handle('list-schemas', { subject }, { deadlineAtMs })
      return listed.ok ? { ok: true, value: listed.value.versions.map(({ id }) => id) } : listed
    },
  }

  constructor(deps: ServiceDeps) {
    this.#deps = deps
    this.registry = createRegistry(deps)
    this.writePolicies = [registryTopic, schemaValidation(this.registry)]
  }

  start(): void {
    this.#deps.background.spawn('schemas', async (signal) => this.registry.run(signal))
  }

  #handlerOf<A extends RegistryApi>(api: A): ServiceHandler<A> {
    return async (request, context) => this.registry.handle(api, request, context)
  }
}

function createRegistry(deps: ServiceDeps): SchemaRegistry {
  const { ports, identity, metadata, background, partitions, leaderCalls } = deps
  return new SchemaRegistry({
    ports,
    metadata,
    clusterId: identity.clusterId,
    localId: identity.nodeId,
    isServing: () => deps.registrationState.isServing(),
    leaderCalls,
    catchUp: async (caller, isRequired) =>
      isRequired ? requireCurrent(deps, caller) : catchUp(deps, [schemasTopic], caller),
    createTopic: async (caller) => {
      const request = { isUndone: false, onlyIfUnused: true } as const
      return whenApplied(deps, await forward(deps, 'take-over-schemas', request, caller), caller)
    },
    coordinate: (plan) => {
      const { clock, telemetry } = ports
      const coordinator = new CoordinatorRuntime({ plan, clock, telemetry, background })
      partitions.watchTopic(plan.topic, (hosted) => {
        coordinator.host(decompressedLog(stateMachineLog(deps, hosted), ports))
      })
      return coordinator
    },
  })
}

const registryTopic: WritePolicySource = ({ topicName, partition }, image) => {
  if (!isRegistryTopic(image, topicName)) return undefined
  const message = `${topicName}-${partition} is written by the cluster's schema registry only. To hand it to another registry, run: sluice schema takeover --undo`
  return { reserved: reject('INVALID_TOPIC_EXCEPTION', message) }
}

function schemaValidation(schemas: SchemaRegistry): WritePolicySource {
  return (hosted) => {
    const { topicName: topic } = hosted
    const config = hosted.config()
    const isOn = config[validationKeys.key] || config[validationKeys.value]
    if (!isOn || hosted.isInternal) return undefined
    return {
      validate: async (batch, deadlineAtMs) =>
        schemas.validation.validate({ ...batch, topic, config, deadlineAtMs }),
    }
  }
}

/**
 * Wraps the `_schemas` log so that the state machine reads it uncompressed. Sluice's state machines never write
 * compressed batches, but the registry that wrote the log before the takeover may have. Replay stops before a batch
 * that cannot be decompressed. Skipping the batch would cause its schema IDs to be reused.
 */
function decompressedLog(
  log: ReplicaLog,
  { compressor, telemetry }: Pick<Ports, 'compressor' | 'telemetry'>,
): ReplicaLog {
  let isLogged = false
  const decompress = async (batch: Uint8Array): Promise<Uint8Array> => {
    if (compression(batch, 0) === 'none') return batch
    const records = await inflateBatch(compressor, batch, 0)
    return withCompressedRecords(batch, 0, { codec: 'none', records })
  }
  return {
    ...log,
    read: async (from, upTo) => {
      const batches: Uint8Array[] = []
      for (const slice of await log.read(from, upTo))
        forEachBatch(slice, (at, length) => {
          batches.push(slice.subarray(at, at + length))
        })
      try {
        for (const [index, batch] of batches.entries()) batches[index] = await decompress(batch)
        return batches
      } catch (cause) {
        if (!(cause instanceof StorageFault)) throw cause
        if (!isLogged) telemetry.log('error', 'schemas-are-unreadable', { from, cause })
        isLogged = true
        return []
      }
    },
  }
}
