/**
 * The operations of the schema registry, modeled on the REST API of Confluent Schema Registry. Any broker accepts them
 * and forwards them to the leader of `_schemas`, so all responses come from the same state.
 */
import {
  count,
  flag,
  list,
  trueOrAbsent,
  emptyMessage,
  number,
  optional,
  shape,
  text,
  type Value,
  enumOf,
} from '../../../../protocol/core/api/shape.ts'
import {
  type Permissions,
  needsCluster,
  altersCluster,
} from '../../../../protocol/core/api/guards.ts'
import {
  type AuditedChange,
  onTopic,
  onCluster,
} from '../../../../protocol/core/api/audited-change.ts'
import { defineOperation } from '../../../../protocol/core/api/operation.ts'
import { type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type RequestOperation } from '../../../../protocol/core/security/acl.ts'

export const schemaTypes = ['AVRO', 'JSON', 'PROTOBUF'] as const
/** The format of a schema. */
export type SchemaType = (typeof schemaTypes)[number]

export const compatibilityLevels = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
] as const
/**
 * Schema compatibility level. `BACKWARD`: a new schema can read records written with the latest version. `FORWARD`: the
 * reverse. `TRANSITIVE` levels check against all versions.
 *
 * @useDeclaredType
 */
export type CompatibilityLevel = (typeof compatibilityLevels)[number]

export const schemaModes = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const
/**
 * `IMPORT` accepts schemas with explicit IDs from another registry. `READONLY_OVERRIDE` also applies to subjects that
 * have their own mode.
 */
export type SchemaMode = (typeof schemaModes)[number]

/** The largest schema ID and the largest version. */
export const schemaNumberMax = 0x7fffffff
/** Selects the latest version of a subject. */
export const latestVersion = -1

const id = number('a schema ID', 0, schemaNumberMax)
const version = number('a version', latestVersion, schemaNumberMax)

const reference = shape({
  /** The name used in the schema: an Avro type's full name, a `$ref` URL or an `import` path. */
  name: text,
  /** The subject of the referenced schema. */
  subject: text,
  /** The version of the subject. -1: the latest. */
  version,
})
/**
 * A reference to another registered schema that defines a type used by this one.
 *
 * @interface
 */
export type SchemaReference = Value<typeof reference>

const schemaText = shape({
  /** The format of the schema. */
  type: enumOf(schemaTypes),
  /** The schema's text. Protobuf may also be a FileDescriptorProto in base64. */
  text,
  /** The registered schemas that define the types which this one uses. */
  references: list(reference),
})
/**
 * A schema as it is registered.
 *
 * @interface
 */
export type SchemaText = Value<typeof schemaText>

const schemaImport = shape({
  /** The name by which it is referenced. */
  name: text,
  /** The schema. */
  text,
})
/**
 * The name and text of a referenced schema.
 *
 * @interface
 */
export type SchemaImport = Value<typeof schemaImport>

const subjectVersion = shape({
  /** The subject name, such as `orders-value`. */
  subject: text,
  /** The version, starting at 1. */
  version,
  /** The cluster-wide schema ID, which serialized records contain. */
  id,
  /** Soft-deleted: records with its schema ID can still be read. */
  isDeleted: flag,
  /** The schema. In a list, its text is empty unless `withTexts` is set. */
  schema: schemaText,
})
/**
 * One version of a subject.
 *
 * @interface
 */
export type SubjectVersion = Value<typeof subjectVersion>

const settings = shape({
  /** The compatibility level that a new version must satisfy. */
  compatibility: optional(enumOf(compatibilityLevels)),
  /** Whether every request is treated as if it set `normalize`. */
  normalize: optional(flag),
  /** Whether schemas can be registered, only read, or imported with explicit IDs. */
  mode: optional(enumOf(schemaModes)),
})
/**
 * Settings of one subject, or the global settings.
 *
 * @interface
 */
export type SchemaSettings = Value<typeof settings>

/** Set by the broker that forwards a request, so that it is not forwarded again. */
const isPassedOn = optional(trueOrAbsent)
/** Treats schemas that differ only in the order of keys, fields and imports as the same schema. */
const normalize = flag
/** Returns Protobuf schemas as base64-encoded descriptors. */
const asDescriptors = flag

const describesSubject = needsSubject('describe', usesTopics)

const writesSubject = needsSubject('write', (access) =>
  access.mayOnAny('write', 'topic') ? undefined : altersCluster(access),
)

/** The operations that the leader of `_schemas` handles. */
const registryApis = {
  'register-schema': defineOperation({
    service: 'Schemas',
    handledBy: 'any-broker',
    isIdempotent: true,
    request: shape({
      subject: text,
      schema: schemaText,
      normalize,
      /** An explicit schema ID. Allowed only in IMPORT mode. */
      id: optional(id),
      /** An explicit version. */
      version: optional(version),
      isPassedOn,
    }),
    response: shape({
      /** The schema's version and ID. */
      registered: subjectVersion,
    }),
    // A caller that chooses its own ID could exhaust the ID space for all subjects.
    permission: (access, request) =>
      request.id === undefined
        ? (writesSubject(access, request) ?? describesReferences(access, request))
        : altersCluster(access),
    audit: ({ request }) => [onSubject('write', request.subject, 'schema registered')],
    acceptsAnyString: true,
  }),
  'look-up-schema': defineOperation({
    service: 'Schemas',
    handledBy: 'any-broker',
    isRead: true,
    request: shape({
      subject: text,
      schema: schemaText,
      normalize,
      /** Includes soft-deleted versions. */
      withDeleted: flag,
      isPassedOn,
    }),
    response: shape({
      /** The schema's version and ID. */
      found: subjectVersion,
    }),
    permission: (access, request) =>
      describesSubject(access, request) ?? describesReferences(access, request),
  }),
  'check-schema': defineOperation({
    service: 'Schemas',
    handledBy: 'any-broker',
    isRead: true,
    /** Without `version`, checks against the same versions as a registration would. */
    request: shape({
      subject: text,
      schema: schemaText,
      /**
       * The version to check against. -1: the latest. Absent: the versions that the subject's compatibility level
       * requires.
       */
      version: optional(version),
      isPassedOn,
    }),
    response: shape({
      /** The compatibility level that was checked. */
      compatibility: enumOf(compatibilityLevels),
      /** Descriptions of the incompatible fields. Empty if the schema is compatible. */
      problems: list(text),
    }),
    permission: (access, request) =>
      describesSubject(access, request) ?? describesReferences(access, request),
  }),
  'get-schema': defineOperation({
    service: 'Schemas',
    handledBy: 'any-broker',
    isRead: true,
    /** `subject` matters only if another registry assigned the same ID to two schemas. */
    request: shape({
      id,
      /** Disambiguates an ID that another registry assigned to two schemas. */
      subject: optional(text),
      asDescriptors,
      isPassedOn,
    }),
    /** `imports` is in dependency order: each schema follows the schemas that it imports. */
    response: shape({
      /** The schema's text and references. */
      schema: schemaText,
      /** All referenced schemas, each listed after its own imports. */
      imports: list(schemaImport),
    }),
    permission: usesTopics,
  }),
  'list-schemas': defineOperation({
    service: 'Schemas',
    handledBy: 'any-broker',
    isRead: true,
    /** Lists the versions that match all given filters. */
    request: shape({
      /** Only this subject. */
      subject: optional(text),
      /** Only this version of `subject`; -1: the latest. */
      version: optional(version),
      /** Only subjects with this prefix. */
      subjectPrefix: optional(text),
      /** Only versions with this ID. */
      id: optional(id),
      /** Lists the versions that reference that version instead. */
      isReferring: optional(trueOrAbsent),
      /** Only the latest version of each subject. */
      isLatestOnly: optional(trueOrAbsent),
      /** Includes soft-deleted versions. */
      withDeleted: optional(trueOrAbsent),
      /** Includes the schema texts. */
      withTexts: optional(trueOrAbsent),
      /** Returns Protobuf schemas as base64-encoded descriptors. */
      asDescriptors: optional(trueOrAbsent),
      isPassedOn,
    }),
    response: shape({
      /** Sorted by subject and version. */
      versions: list(subjectVersion),
    }),
    permission: (access, request) =>
      describesSubject(access, request) ?? {
        request,
        complete: (response) => {
          const seesShared = usesTopics(access) === undefined
          const isVisible = (one: { readonly subject: string }): boolean =>
            topicOfSubject(one.subject) === undefined
              ? seesShared
              : describesSubject(access, one) === undefined
          return { versions: (response?.versions ?? []).filter(isVisible) }
        },
      },
  }),
  'delete-schemas': defineOperation({
    service: 'Schemas',
    handledBy: 'any-broker',
    /** Without `version`, deletes all versions of the subject. */
    request: shape({
      subject: text,
      /** The version to delete. -1: the latest. Absent: all versions. */
      version: optional(version),
      /** Permanently deletes soft-deleted versions. Records with their IDs can no longer be read. */
      isPermanent: flag,
      isPassedOn,
    }),
    response: shape({ versions: list(version) }),
    // A `SCHEMA_IS_REFERENCED` error names another subject, which only a caller with Alter on the cluster may see.
    permission: (access, request) => {
      const denial = needsSubject('delete', altersCluster)(access, request)
      if (denial !== undefined || altersCluster(access) === undefined) return denial
      const message = `Another schema references this one and must be deleted first. A user with alter on the cluster gets its name in this error.`
      return {
        request,
        complete: (response) => response ?? { versions: [] },
        redact: (error) => (error.code === 'SCHEMA_IS_REFERENCED' ? { ...error, message } : error),
      }
    },
    audit: ({ request: { subject, version = 'all', isPermanent } }) => [
      onSubject(
        'delete',
        subject,
        `versions deleted${isPermanent ? ' permanently' : ''}: ${version}`,
      ),
    ],
    acceptsAnyString: true,
  }),
  'describe-schema-registry': defineOperation({
    service: 'Schemas',
    handledBy: 'any-broker',
    isRead: true,
    request: shape({
      /** The subject. Absent: the global settings. */
      subject: optional(text),
      isPassedOn,
    }),
    response: shape({
      /** The explicitly configured settings. */
      own: settings,
      /** The effective settings. */
      inForce: settings,
      /** Only without a subject: problems found in the records that another registry wrote. */
      findings: list(text),
      /** Subjects with a version that is not deleted. */
      subjectCount: count,
      /** IDs that have a schema. */
      schemaCount: count,
    }),
    permission: (access, request) =>
      describesSubject(access, request) ?? {
        request,
        // Findings name subjects, so they require Alter on the cluster.
        complete: (response) => ({
          own: {},
          inForce: {},
          subjectCount: 0,
          schemaCount: 0,
          ...response,
          findings: altersCluster(access) === undefined ? (response?.findings ?? []) : [],
        }),
      },
  }),
  'configure-schemas': defineOperation({
    service: 'Schemas',
    handledBy: 'any-broker',
    isIdempotent: true,
    request: shape({
      /** The subject. Absent: the global settings. */
      subject: optional(text),
      settings,
      /** Cleared before `settings` is applied. `config` covers `compatibility` and `normalize`. */
      unset: optional(enumOf(['config', 'mode'])),
      /** Allows switching to IMPORT mode even though schemas exist. */
      isForced: flag,
      isPassedOn,
    }),
    response: emptyMessage,
    permission: needsSubject('alter-configs', altersCluster),
    audit: ({ request: { subject, settings, unset } }) => [
      onSubject(
        'alter-configs',
        subject,
        unset === undefined ? JSON.stringify(settings) : `${unset} removed`,
      ),
    ],
    acceptsAnyString: true,
  }),
} as const

/** Name of an operation that the leader of `_schemas` handles. */
export type RegistryApi = keyof typeof registryApis

export const schemaApis = {
  ...registryApis,
  /** Takes `_schemas` over from another registry, or hands it back with `isUndone`. */
  'take-over-schemas': defineOperation({
    service: 'Schemas',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
    request: shape({
      /** Disables the registry: `_schemas` becomes an ordinary topic. */
      isUndone: flag,
      /** Fails with `SCHEMA_REGISTRY_OFF` if the schemas may belong to another registry. A broker sets it for the first change. */
      onlyIfUnused: optional(trueOrAbsent),
    }),
    response: shape({
      /** Whether the registry is enabled. */
      isOn: flag,
    }),
    permission: altersCluster,
    audit: ({ request: { isUndone } }) => [
      onCluster('alter', `schema registry ${isUndone ? 'off' : 'on'}`),
    ],
    acceptsAnyString: true,
  }),
} as const

/**
 * The topic that a subject belongs to, or undefined for a shared subject.
 *
 * The subjects `orders-key` and `orders-value` belong to the topic `orders`, and a caller with Write on that topic may
 * register their schemas. Every other subject is shared, such as a file that many schemas import. A caller with Write
 * on any topic may add versions to a shared subject, but deleting or configuring it requires Alter on the cluster.
 */
export function topicOfSubject(subject: string): string | undefined {
  return /^(.+)-(key|value)$/.exec(subject)?.[1]
}

/**
 * Requires a permission on the subject's topic. `authorizeShared` decides for shared subjects and for requests without
 * a subject.
 */
function needsSubject(
  operation: RequestOperation,
  authorizeShared: (access: Permissions) => Rejection | undefined,
): (access: Permissions, request: { readonly subject?: string }) => Rejection | undefined {
  return (access, { subject = '' }) => {
    const name = topicOfSubject(subject)
    return name === undefined
      ? authorizeShared(access)
      : access.denial(operation, { type: 'topic', name })
  }
}

/**
 * Records keep their schema IDs when they are copied to other topics, such as dead-letter topics. So a caller that may
 * describe any topic may read any schema by ID.
 */
function usesTopics(access: Permissions): Rejection | undefined {
  return access.mayOnAny('describe', 'topic') ? undefined : needsCluster('describe')(access)
}

/**
 * A reference reads the subject that it names and prevents that version from being deleted, so the caller must be
 * allowed to see it.
 */
function describesReferences(
  access: Permissions,
  { schema }: { readonly schema: SchemaText },
): Rejection | undefined {
  return schema.references
    .map((reference) => describesSubject(access, reference))
    .find((rejection) => rejection !== undefined)
}

function onSubject(
  operation: RequestOperation,
  subject: string | undefined,
  description: string,
): AuditedChange {
  const [topic, detail] = [
    topicOfSubject(subject ?? ''),
    `${subject ?? 'all subjects'}: ${description}`,
  ]
  return topic === undefined ? onCluster('alter', detail) : onTopic(operation, topic, detail)
}
