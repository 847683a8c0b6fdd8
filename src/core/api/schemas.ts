/**
 * The operations of the schema registry. Any broker takes them and passes them on to the leader of `_schemas`, so all
 * answers come from one state. Source: the REST protocol of Confluent's Schema Registry.
 */
import {
  count,
  flag,
  list,
  mark,
  nothing,
  number,
  optional,
  shape,
  text,
  type Value,
  word,
} from './shape.ts'

/** Keeps the schemas. It is a topic like any other until the cluster takes it over. */
export const schemasTopic = '_schemas'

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
/** `IMPORT` takes schemas with the ids that they have elsewhere. `READONLY_OVERRIDE` holds for subjects with a mode of their own too. */
export type SchemaMode = (typeof schemaModes)[number]

/** The greatest id, and the greatest version. */
export const schemaNumberMax = 0x7fffffff
/** Stands for the latest version of a subject. */
export const latestVersion = -1

const id = number('a schema ID', 0, schemaNumberMax)
const version = number('a version', latestVersion, schemaNumberMax)

const reference = shape({
  /** The name used in the schema: an Avro type's full name, a `$ref` URL or an `import` path. */
  name: text,
  subject: text,
  version,
})
/**
 * A reference to another registered schema that defines a type used by this one.
 *
 * @interface
 */
export type SchemaReference = Value<typeof reference>

const schemaText = shape({ type: word(schemaTypes), text, references: list(reference) })
/**
 * A schema as it is registered.
 *
 * @interface
 */
export type SchemaText = Value<typeof schemaText>

const schemaImport = shape({ name: text, text })
/** The text of a schema that another one refers to. */
export type SchemaImport = Value<typeof schemaImport>

const subjectVersion = shape({
  subject: text,
  version,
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
  compatibility: optional(word(compatibilityLevels)),
  /** Whether every request is treated as if it set `normalize`. */
  normalize: optional(flag),
  mode: optional(word(schemaModes)),
})
/**
 * Settings of one subject, or the global settings.
 *
 * @interface
 */
export type SchemaSettings = Value<typeof settings>

/** Set by the broker that passes a request on: the next one does not pass it on again. */
const isPassedOn = optional(mark)
/** The order of keys, fields and imports does not make another schema. */
const normalize = flag
/** Texts of Protobuf come as descriptors in base64. */
const asDescriptors = flag

/** The operations that the leader of `_schemas` answers. */
const registryApis = {
  'register-schema': {
    request: shape({
      subject: text,
      schema: schemaText,
      normalize,
      /** Only in the mode IMPORT. */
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
    /** Without a version, against those that a registration would be held against. */
    request: shape({ subject: text, schema: schemaText, version: optional(version), isPassedOn }),
    response: shape({ compatibility: word(compatibilityLevels), problems: list(text) }),
  },
  'get-schema': {
    /** The subject decides only where another registry has given one id to two schemas. */
    request: shape({ id, subject: optional(text), asDescriptors, isPassedOn }),
    /** Each import comes after its own. */
    response: shape({ schema: schemaText, imports: list(schemaImport) }),
  },
  'list-schemas': {
    /** The versions that fit all that is given. */
    request: shape({
      subject: optional(text),
      /** A version of `subject`. */
      version: optional(version),
      subjectPrefix: optional(text),
      id: optional(id),
      /** Instead of that version, those that refer to it. */
      isReferring: optional(mark),
      isLatestOnly: optional(mark),
      withDeleted: optional(mark),
      withTexts: optional(mark),
      asDescriptors: optional(mark),
      isPassedOn,
    }),
    response: shape({ versions: list(subjectVersion) }),
  },
  'delete-schemas': {
    /** Without a version, all of the subject. */
    request: shape({ subject: text, version: optional(version), isPermanent: flag, isPassedOn }),
    response: shape({ versions: list(version) }),
  },
  'describe-schema-registry': {
    request: shape({ subject: optional(text), isPassedOn }),
    response: shape({
      own: settings,
      inForce: settings,
      /** Without a subject: what is wrong in the records that another registry wrote. */
      findings: list(text),
      subjectCount: count,
      schemaCount: count,
    }),
  },
  'configure-schemas': {
    request: shape({
      subject: optional(text),
      settings,
      /** Removed before `settings` are set: `config` is compatibility and normalize. */
      unset: optional(word(['config', 'mode'])),
      /** The mode IMPORT is set although there are schemas. */
      isForced: flag,
      isPassedOn,
    }),
    response: nothing,
  },
} as const

/** Name of an operation that the leader of `_schemas` answers. */
export type RegistryApi = keyof typeof registryApis

export const schemaApis = {
  ...registryApis,
  /** Turns the registry on, or off again. */
  'take-over-schemas': { request: shape({ isUndone: flag }), response: shape({ isOn: flag }) },
} as const

const read = { service: 'Schemas', answeredBy: 'any-broker', isRead: true } as const
const change = { service: 'Schemas', answeredBy: 'any-broker', isRepeatable: true } as const

/** The rows for `operations.ts`. */
export const schemaOperations = {
  'register-schema': change,
  'look-up-schema': read,
  'check-schema': read,
  'get-schema': read,
  'list-schemas': read,
  'delete-schemas': { service: 'Schemas', answeredBy: 'any-broker' },
  'describe-schema-registry': read,
  'configure-schemas': change,
  'take-over-schemas': { ...change, answeredBy: 'active-controller', viaBrokers: true },
} as const
