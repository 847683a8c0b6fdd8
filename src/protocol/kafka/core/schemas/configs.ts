/** Kafka 4.3 message schemas for configs, client quotas and client telemetry. */
import { type Api } from '../schema.ts'

export const describeConfigsApi = {
  name: 'DescribeConfigs',
  key: 32,
  versions: '1-4',
  flexible: '4+',
  request: {
    resources: {
      versions: '0+',
      each: {
        resourceType: ['int8', '0+'],
        resourceName: ['string', '0+'],
        configurationKeys: ['[]string', '0+', { nullable: '0+' }],
      },
    },
    includeSynonyms: ['bool', '0+', { default: false }],
    includeDocumentation: ['bool', '3+', { default: false }],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    results: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+' }],
        resourceType: ['int8', '0+'],
        resourceName: ['string', '0+'],
        configs: {
          versions: '0+',
          each: {
            name: ['string', '0+'],
            value: ['string', '0+', { nullable: '0+' }],
            readOnly: ['bool', '0+'],
            configSource: ['int8', '0+', { default: -1 }],
            isSensitive: ['bool', '0+'],
            synonyms: {
              versions: '0+',
              each: {
                name: ['string', '0+'],
                value: ['string', '0+', { nullable: '0+' }],
                source: ['int8', '0+'],
              },
            },
            configType: ['int8', '3+', { default: 0 }],
            documentation: ['string', '3+', { nullable: '0+' }],
          },
        },
      },
    },
  },
} as const satisfies Api

export const alterConfigsApi = {
  name: 'AlterConfigs',
  key: 33,
  versions: '0-2',
  flexible: '2+',
  request: {
    resources: {
      versions: '0+',
      each: {
        resourceType: ['int8', '0+'],
        resourceName: ['string', '0+'],
        configs: {
          versions: '0+',
          each: {
            name: ['string', '0+'],
            value: ['string', '0+', { nullable: '0+' }],
          },
        },
      },
    },
    validateOnly: ['bool', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    responses: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+' }],
        resourceType: ['int8', '0+'],
        resourceName: ['string', '0+'],
      },
    },
  },
} as const satisfies Api

export const incrementalAlterConfigsApi = {
  name: 'IncrementalAlterConfigs',
  key: 44,
  versions: '0-1',
  flexible: '1+',
  request: {
    resources: {
      versions: '0+',
      each: {
        resourceType: ['int8', '0+'],
        resourceName: ['string', '0+'],
        configs: {
          versions: '0+',
          each: {
            name: ['string', '0+'],
            configOperation: ['int8', '0+'],
            value: ['string', '0+', { nullable: '0+' }],
          },
        },
      },
    },
    validateOnly: ['bool', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    responses: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+' }],
        resourceType: ['int8', '0+'],
        resourceName: ['string', '0+'],
      },
    },
  },
} as const satisfies Api

export const listConfigResourcesApi = {
  name: 'ListConfigResources',
  key: 74,
  versions: '0-1',
  flexible: '0+',
  request: {
    resourceTypes: ['[]int8', '1+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    configResources: {
      versions: '0+',
      each: {
        resourceName: ['string', '0+'],
        resourceType: ['int8', '1+', { default: 16 }],
      },
    },
  },
} as const satisfies Api

export const describeClientQuotasApi = {
  name: 'DescribeClientQuotas',
  key: 48,
  versions: '0-1',
  flexible: '1+',
  request: {
    components: {
      versions: '0+',
      each: {
        entityType: ['string', '0+'],
        matchType: ['int8', '0+'],
        match: ['string', '0+', { nullable: '0+' }],
      },
    },
    strict: ['bool', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+' }],
    entries: {
      versions: '0+',
      nullable: '0+',
      each: {
        entity: {
          versions: '0+',
          each: {
            entityType: ['string', '0+'],
            entityName: ['string', '0+', { nullable: '0+' }],
          },
        },
        values: {
          versions: '0+',
          each: {
            key: ['string', '0+'],
            value: ['float64', '0+'],
          },
        },
      },
    },
  },
} as const satisfies Api

export const alterClientQuotasApi = {
  name: 'AlterClientQuotas',
  key: 49,
  versions: '0-1',
  flexible: '1+',
  request: {
    entries: {
      versions: '0+',
      each: {
        entity: {
          versions: '0+',
          each: {
            entityType: ['string', '0+'],
            entityName: ['string', '0+', { nullable: '0+' }],
          },
        },
        ops: {
          versions: '0+',
          each: {
            key: ['string', '0+'],
            value: ['float64', '0+'],
            remove: ['bool', '0+'],
          },
        },
      },
    },
    validateOnly: ['bool', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    entries: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+' }],
        entity: {
          versions: '0+',
          each: {
            entityType: ['string', '0+'],
            entityName: ['string', '0+', { nullable: '0+' }],
          },
        },
      },
    },
  },
} as const satisfies Api

export const getTelemetrySubscriptionsApi = {
  name: 'GetTelemetrySubscriptions',
  key: 71,
  versions: '0',
  flexible: '0+',
  request: {
    clientInstanceId: ['uuid', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    clientInstanceId: ['uuid', '0+'],
    subscriptionId: ['int32', '0+'],
    acceptedCompressionTypes: ['[]int8', '0+'],
    pushIntervalMs: ['int32', '0+'],
    telemetryMaxBytes: ['int32', '0+'],
    deltaTemporality: ['bool', '0+'],
    requestedMetrics: ['[]string', '0+'],
  },
} as const satisfies Api

export const pushTelemetryApi = {
  name: 'PushTelemetry',
  key: 72,
  versions: '0',
  flexible: '0+',
  request: {
    clientInstanceId: ['uuid', '0+'],
    subscriptionId: ['int32', '0+'],
    terminating: ['bool', '0+'],
    compressionType: ['int8', '0+'],
    metrics: ['bytes', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
  },
} as const satisfies Api
