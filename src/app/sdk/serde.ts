/** The `serde` object of a package without the schema registry, which replaces it in `features/exports.ts`. */
export { serde } from '../../client/serde.ts'
