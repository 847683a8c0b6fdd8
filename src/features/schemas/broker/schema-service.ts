/** Runs the schema registry on a broker, reserves its topic, and validates the records of topics that require a schema. */
import { type ServiceDeps } from '../../../log/broker/broker-feature.ts'
import {
  type SchemaLookups,
  type BrokerService,
  type ServiceHandler,
  type ServiceHandlers,
} from '../../../log/broker/broker-services.ts'
import { whenApplied } from '../../../log/broker/handlers/catch-up.ts'
import { forward } from '../../../log/broker/handlers/forward.ts'
import { stateMachineLog } from '../../../log/partitions/state-machine-log.ts'
import { type WritePolicySource } from '../../../log/partitions/write-policies.ts'
import { CoordinatorRuntime } from '../../../log/state-machine/coordinator-runtime.ts'
import { reject } from '../../../protocol/core/api/error-code.ts'
import { type RegistryApi } from '../core/api/schemas.ts'
import { isRegistryTopic } from '../core/schemas-topic.ts'
import { validationKeys } from '../settings.ts'
import { decompressedLog } from './decompressed-log.ts'
import { SchemaRegistry } from './schema-registry.ts'
import { subjectOf } from '../../../protocol/core/record/schema-id.ts'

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
  const message = `${topicName}-${partition} is written by the cluster's schema registry only`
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
