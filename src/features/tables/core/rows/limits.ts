/**
 * The limits of the table encoder. Together they bound the memory and the time of one request, whatever its records and
 * schemas are. `docs/reference/table-columns.md` states those that make a record invalid.
 */

const mib = 1024 * 1024

/** The fields of a table, including nested ones and the elements of lists and maps. */
export const columnCountMax = 1000
/** A part of a schema that is nested more deeply becomes JSON text. */
export const nestingDepthMax = 16
export const fieldNameLengthMax = 255
/** The names and aliases that one column remembers. */
export const aliasCountMax = 16

/** The key, value and headers of a record after decompression, and the strings and bytes of its row. */
export const recordBytesMax = 32 * mib
/** A value that is decoded with a schema. */
export const decodedBytesMax = 8 * mib
/** A Protobuf message that becomes JSON text. The library needs about 50 bytes of heap for each byte of a `bytes` field. */
export const jsonMessageBytesMax = mib
/** The values in one row. A null counts once for each column below it. */
export const valueCountMax = 250_000

/** A request ends at the first record after it reaches one of these. */
export const requestLimits = {
  rowCount: 250_000,
  bytes: 64 * mib,
  fileCount: 4096,
  schemaCount: 1000,
  /** One step is about the work of writing one value. */
  stepCount: 32_000_000,
} as const
