/** The error codes of the schema registry. None of them is retriable. */

/** The number of each code, in both gRPC and the REST API. Its first three digits are the HTTP status. */
export const schemaErrorNumbers = {
  /** The subject does not exist. */
  SUBJECT_NOT_FOUND: 40401,
  /** The subject has no such version. */
  SCHEMA_VERSION_NOT_FOUND: 40402,
  /** No schema has this ID, or the schema is not registered under the subject. */
  SCHEMA_NOT_FOUND: 40403,
  /** The subject is already soft-deleted. Delete it permanently to remove it. */
  SUBJECT_SOFT_DELETED: 40404,
  /** A subject must be soft-deleted before it can be deleted permanently. */
  SUBJECT_NOT_SOFT_DELETED: 40405,
  /** The version is already soft-deleted. Delete it permanently to remove it. */
  SCHEMA_VERSION_SOFT_DELETED: 40406,
  /** A version must be soft-deleted before it can be deleted permanently. */
  SCHEMA_VERSION_NOT_SOFT_DELETED: 40407,
  /** The schema breaks the subject's compatibility level. The message names the field. */
  INCOMPATIBLE_SCHEMA: 40901,
  /** The schema cannot be parsed, or one of its references cannot be resolved. */
  INVALID_SCHEMA: 42201,
  /** The registry's mode forbids the operation, or Sluice does not support it. */
  SCHEMA_OPERATION_NOT_PERMITTED: 42205,
  /** Another schema references this one, so it cannot be deleted. */
  SCHEMA_IS_REFERENCED: 42206,
  /** The subject name is invalid. */
  INVALID_SUBJECT: 42208,
  /** Another registry may own the schemas: it wrote `_schemas`, or topics were mirrored or restored without it. See `sluice schema takeover`. */
  SCHEMA_REGISTRY_OFF: 42299,
} as const

type SchemaErrorCode = keyof typeof schemaErrorNumbers

/** Maps every schema error code to `value`, for spreading into a table of all error codes. */
export function forSchemaErrors<T>(value: T): Readonly<Record<SchemaErrorCode, T>> {
  const rows = Object.keys(schemaErrorNumbers).map((code) => [code, value])
  return Object.fromEntries(rows) as Record<SchemaErrorCode, T> // The keys come from the table.
}
