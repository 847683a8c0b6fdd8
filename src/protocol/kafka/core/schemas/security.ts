/** Kafka 4.3 message schemas for SASL, ACLs, SCRAM credentials and delegation tokens. */
import { type Api } from '../schema.ts'

export const saslHandshakeApi = {
  name: 'SaslHandshake',
  key: 17,
  versions: '0-1',
  flexible: 'none',
  request: {
    mechanism: ['string', '0+'],
  },
  response: {
    errorCode: ['int16', '0+'],
    mechanisms: ['[]string', '0+'],
  },
} as const satisfies Api

export const saslAuthenticateApi = {
  name: 'SaslAuthenticate',
  key: 36,
  versions: '0-2',
  flexible: '2+',
  request: {
    authBytes: ['bytes', '0+'],
  },
  response: {
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+' }],
    authBytes: ['bytes', '0+'],
    sessionLifetimeMs: ['int64', '1+', { default: 0 }],
  },
} as const satisfies Api

export const describeAclsApi = {
  name: 'DescribeAcls',
  key: 29,
  versions: '1-3',
  flexible: '2+',
  request: {
    resourceTypeFilter: ['int8', '0+'],
    resourceNameFilter: ['string', '0+', { nullable: '0+' }],
    patternTypeFilter: ['int8', '0+', { default: 3 }],
    principalFilter: ['string', '0+', { nullable: '0+' }],
    hostFilter: ['string', '0+', { nullable: '0+' }],
    operation: ['int8', '0+'],
    permissionType: ['int8', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+' }],
    resources: {
      versions: '0+',
      each: {
        resourceType: ['int8', '0+'],
        resourceName: ['string', '0+'],
        patternType: ['int8', '0+', { default: 3 }],
        acls: {
          versions: '0+',
          each: {
            principal: ['string', '0+'],
            host: ['string', '0+'],
            operation: ['int8', '0+'],
            permissionType: ['int8', '0+'],
          },
        },
      },
    },
  },
} as const satisfies Api

export const createAclsApi = {
  name: 'CreateAcls',
  key: 30,
  versions: '1-3',
  flexible: '2+',
  request: {
    creations: {
      versions: '0+',
      each: {
        resourceType: ['int8', '0+'],
        resourceName: ['string', '0+'],
        resourcePatternType: ['int8', '0+', { default: 3 }],
        principal: ['string', '0+'],
        host: ['string', '0+'],
        operation: ['int8', '0+'],
        permissionType: ['int8', '0+'],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    results: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+' }],
      },
    },
  },
} as const satisfies Api

export const deleteAclsApi = {
  name: 'DeleteAcls',
  key: 31,
  versions: '1-3',
  flexible: '2+',
  request: {
    filters: {
      versions: '0+',
      each: {
        resourceTypeFilter: ['int8', '0+'],
        resourceNameFilter: ['string', '0+', { nullable: '0+' }],
        patternTypeFilter: ['int8', '0+', { default: 3 }],
        principalFilter: ['string', '0+', { nullable: '0+' }],
        hostFilter: ['string', '0+', { nullable: '0+' }],
        operation: ['int8', '0+'],
        permissionType: ['int8', '0+'],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    filterResults: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+' }],
        matchingAcls: {
          versions: '0+',
          each: {
            errorCode: ['int16', '0+'],
            errorMessage: ['string', '0+', { nullable: '0+' }],
            resourceType: ['int8', '0+'],
            resourceName: ['string', '0+'],
            patternType: ['int8', '0+', { default: 3 }],
            principal: ['string', '0+'],
            host: ['string', '0+'],
            operation: ['int8', '0+'],
            permissionType: ['int8', '0+'],
          },
        },
      },
    },
  },
} as const satisfies Api

export const describeUserScramCredentialsApi = {
  name: 'DescribeUserScramCredentials',
  key: 50,
  versions: '0',
  flexible: '0+',
  request: {
    users: {
      versions: '0+',
      nullable: '0+',
      each: {
        name: ['string', '0+'],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+' }],
    results: {
      versions: '0+',
      each: {
        user: ['string', '0+'],
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+' }],
        credentialInfos: {
          versions: '0+',
          each: {
            mechanism: ['int8', '0+'],
            iterations: ['int32', '0+'],
          },
        },
      },
    },
  },
} as const satisfies Api

export const alterUserScramCredentialsApi = {
  name: 'AlterUserScramCredentials',
  key: 51,
  versions: '0',
  flexible: '0+',
  request: {
    deletions: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        mechanism: ['int8', '0+'],
      },
    },
    upsertions: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        mechanism: ['int8', '0+'],
        iterations: ['int32', '0+'],
        salt: ['bytes', '0+'],
        saltedPassword: ['bytes', '0+'],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    results: {
      versions: '0+',
      each: {
        user: ['string', '0+'],
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+' }],
      },
    },
  },
} as const satisfies Api

export const createDelegationTokenApi = {
  name: 'CreateDelegationToken',
  key: 38,
  versions: '1-3',
  flexible: '2+',
  request: {
    ownerPrincipalType: ['string', '3+', { nullable: '3+' }],
    ownerPrincipalName: ['string', '3+', { nullable: '3+' }],
    renewers: {
      versions: '0+',
      each: {
        principalType: ['string', '0+'],
        principalName: ['string', '0+'],
      },
    },
    maxLifetimeMs: ['int64', '0+'],
  },
  response: {
    errorCode: ['int16', '0+'],
    principalType: ['string', '0+'],
    principalName: ['string', '0+'],
    tokenRequesterPrincipalType: ['string', '3+'],
    tokenRequesterPrincipalName: ['string', '3+'],
    issueTimestampMs: ['int64', '0+'],
    expiryTimestampMs: ['int64', '0+'],
    maxTimestampMs: ['int64', '0+'],
    tokenId: ['string', '0+'],
    hmac: ['bytes', '0+'],
    throttleTimeMs: ['int32', '0+', { default: 0 }],
  },
} as const satisfies Api

export const renewDelegationTokenApi = {
  name: 'RenewDelegationToken',
  key: 39,
  versions: '1-2',
  flexible: '2+',
  request: {
    hmac: ['bytes', '0+'],
    renewPeriodMs: ['int64', '0+'],
  },
  response: {
    errorCode: ['int16', '0+'],
    expiryTimestampMs: ['int64', '0+'],
    throttleTimeMs: ['int32', '0+', { default: 0 }],
  },
} as const satisfies Api

export const expireDelegationTokenApi = {
  name: 'ExpireDelegationToken',
  key: 40,
  versions: '1-2',
  flexible: '2+',
  request: {
    hmac: ['bytes', '0+'],
    expiryTimePeriodMs: ['int64', '0+'],
  },
  response: {
    errorCode: ['int16', '0+'],
    expiryTimestampMs: ['int64', '0+'],
    throttleTimeMs: ['int32', '0+', { default: 0 }],
  },
} as const satisfies Api

export const describeDelegationTokenApi = {
  name: 'DescribeDelegationToken',
  key: 41,
  versions: '1-3',
  flexible: '2+',
  request: {
    owners: {
      versions: '0+',
      nullable: '0+',
      each: {
        principalType: ['string', '0+'],
        principalName: ['string', '0+'],
      },
    },
  },
  response: {
    errorCode: ['int16', '0+'],
    tokens: {
      versions: '0+',
      each: {
        principalType: ['string', '0+'],
        principalName: ['string', '0+'],
        tokenRequesterPrincipalType: ['string', '3+'],
        tokenRequesterPrincipalName: ['string', '3+'],
        issueTimestamp: ['int64', '0+'],
        expiryTimestamp: ['int64', '0+'],
        maxTimestamp: ['int64', '0+'],
        tokenId: ['string', '0+'],
        hmac: ['bytes', '0+'],
        renewers: {
          versions: '0+',
          each: {
            principalType: ['string', '0+'],
            principalName: ['string', '0+'],
          },
        },
      },
    },
    throttleTimeMs: ['int32', '0+', { default: 0 }],
  },
} as const satisfies Api
