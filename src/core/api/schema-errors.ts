/** The error codes of the schema registry. Each is a refusal that another try would meet again. */

/** The number of each code, on gRPC as in the REST protocol: its first three digits are the HTTP status. */
export const schemaErrorNumbers = {
  SUBJECT_NOT_FOUND: 40401,
  SCHEMA_VERSION_NOT_FOUND: 40402,
  SCHEMA_NOT_FOUND: 40403,
  SUBJECT_SOFT_DELETED: 40404,
  SUBJECT_NOT_SOFT_DELETED: 40405,
  SCHEMA_VERSION_SOFT_DELETED: 40406,
  SCHEMA_VERSION_NOT_SOFT_DELETED: 40407,
  INCOMPATIBLE_SCHEMA: 40901,
  INVALID_SCHEMA: 42201,
  /** The mode forbids it, or it is a part of the protocol that is not supported. */
  SCHEMA_OPERATION_NOT_PERMITTED: 42205,
  SCHEMA_IS_REFERENCED: 42206,
  INVALID_SUBJECT: 42208,
  /** Nobody has run `sluice schema takeover`. */
  SCHEMA_REGISTRY_OFF: 42299,
} as const

type SchemaErrorCode = keyof typeof schemaErrorNumbers

/** Rows for a table of all codes, with the same value for each of these. */
export function forSchemaErrors<T>(value: T): Readonly<Record<SchemaErrorCode, T>> {
  const rows = Object.keys(schemaErrorNumbers).map((code) => [code, value])
  return Object.fromEntries(rows) as Record<SchemaErrorCode, T> // the keys are those of the table
}
