/**
 * The limits of the table encoder. Together they bound the memory and the time of one request, whatever its records and
 * schemas are. `docs/reference/table-columns.md` states those that make a record invalid.
 */

const mib = 1024 * 1024

/** The names and aliases that one column remembers. */
export const aliasCountMax = 16

/** The key, value and headers of a record after decompression, and the strings and bytes of its row. */
export const recordBytesMax = 32 * mib
/** A value that is decoded with a schema. */
export const decodedBytesMax = 8 * mib

/** A request ends at the first record after it reaches one of these. */
export const requestLimits = {
  rowCount: 250_000,
  bytes: 64 * mib,
  fileCount: 4096,
  schemaCount: 1000,
  /** One step is about the work of writing one value. */
  stepCount: 32_000_000,
} as const
