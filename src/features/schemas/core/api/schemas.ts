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
  /** The version of the referenced schema within its subject. */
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
  /** The schema definition. */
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
  /** The version within the subject. */
  version,
  /** The cluster-wide schema ID, which serialized records contain. */
  id,
  /** Soft-deleted: records with its schema ID can still be read. */
  isDeleted: flag,
  /** The schema text is empty unless it was requested. */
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

/** The operations that the leader of `_schemas` handles. */
const registryApis = {
  'register-schema': {
    request: shape({
      subject: text,
      schema: schemaText,
      normalize,
      /** Allowed only in IMPORT mode. */
      id: optional(id),
      version: optional(version),
      isPassedOn,
    }),
    response: shape({ registered: subjectVersion }),
  },
  'look-up-schema': {
    request: shape({ subject: text, schema: schemaText, normalize, withDeleted: flag, isPassedOn }),
    response: shape({ found: subjectVersion }),
  },
  'check-schema': {
    /** Without `version`, checks against the same versions as a registration would. */
    request: shape({ subject: text, schema: schemaText, version: optional(version), isPassedOn }),
    response: shape({ compatibility: enumOf(compatibilityLevels), problems: list(text) }),
  },
  'get-schema': {
    /** `subject` matters only if another registry assigned the same ID to two schemas. */
    request: shape({ id, subject: optional(text), asDescriptors, isPassedOn }),
    /** `imports` is in dependency order: each schema follows the schemas that it imports. */
    response: shape({ schema: schemaText, imports: list(schemaImport) }),
  },
  'list-schemas': {
    /** Lists the versions that match all given filters. */
    request: shape({
      subject: optional(text),
      /** A version of `subject`. */
      version: optional(version),
      subjectPrefix: optional(text),
      id: optional(id),
      /** Lists the versions that reference that version instead. */
      isReferring: optional(trueOrAbsent),
      isLatestOnly: optional(trueOrAbsent),
      withDeleted: optional(trueOrAbsent),
      withTexts: optional(trueOrAbsent),
      asDescriptors: optional(trueOrAbsent),
      isPassedOn,
    }),
    response: shape({ versions: list(subjectVersion) }),
  },
  'delete-schemas': {
    /** Without `version`, deletes all versions of the subject. */
    request: shape({ subject: text, version: optional(version), isPermanent: flag, isPassedOn }),
    response: shape({ versions: list(version) }),
  },
  'describe-schema-registry': {
    request: shape({ subject: optional(text), isPassedOn }),
    response: shape({
      own: settings,
      inForce: settings,
      /** Only without a subject: problems found in the records that another registry wrote. */
      findings: list(text),
      subjectCount: count,
      schemaCount: count,
    }),
  },
  'configure-schemas': {
    request: shape({
      subject: optional(text),
      settings,
      /** Cleared before `settings` is applied. `config` covers `compatibility` and `normalize`. */
      unset: optional(enumOf(['config', 'mode'])),
      /** Allows switching to IMPORT mode even though schemas exist. */
      isForced: flag,
      isPassedOn,
    }),
    response: emptyMessage,
  },
} as const

/** Name of an operation that the leader of `_schemas` handles. */
export type RegistryApi = keyof typeof registryApis

export const schemaApis = {
  ...registryApis,
  /** Enables the built-in registry, or disables it with `isUndone`. */
  'take-over-schemas': { request: shape({ isUndone: flag }), response: shape({ isOn: flag }) },
} as const

const read = { service: 'Schemas', handledBy: 'any-broker', isRead: true } as const
const change = { service: 'Schemas', handledBy: 'any-broker', isIdempotent: true } as const

/** The rows for `operations.ts`. */
export const schemaOperations = {
  'register-schema': change,
  'look-up-schema': read,
  'check-schema': read,
  'get-schema': read,
  'list-schemas': read,
  'delete-schemas': { service: 'Schemas', handledBy: 'any-broker' },
  'describe-schema-registry': read,
  'configure-schemas': change,
  'take-over-schemas': { ...change, handledBy: 'active-controller', viaBrokers: true },
} as const
