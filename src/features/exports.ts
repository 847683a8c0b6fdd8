/**
 * The names that the features add to `sluice`. This list is separate from `sdk.ts`, so that a `Client` alone loads no
 * schema codec.
 */
export * from '../app/sdk/serde.ts'
export * from './mirrors/exports.ts'
export * from './queues/exports.ts'
export * from './schemas/exports.ts'
export * from './tables/exports.ts'
// A named export takes precedence over the `serde` of the first line.
export { serde } from './schemas/exports.ts'
