/** The compression codecs of record batch v2. */

/** The index of a name is its codec ID, which is stored in bits 0 to 2 of the batch attributes. */
export const compressionNames = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

export type CompressionName = (typeof compressionNames)[number]

/**
 * The maximum decompressed size of a batch's records. Producers reject a larger record before compressing it, and every
 * reader decompresses up to this size, so every accepted record can be read.
 */
export const inflatedBytesMax = 134_217_728
