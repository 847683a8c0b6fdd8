/**
 * The pure logic that other features may use: the marks with which the metadata log remembers what an object store
 * holds.
 */
export {
  isStoreRequired,
  markLevel,
  storeMarkKey,
  storeMarkOf,
  unsetMarkCommand,
} from './settings/store-marks.ts'
