/** What other features may use of the object store on a broker. `core/index.ts` has the pure logic. */
export { TieredStorageService } from './broker/tiered-storage-service.ts'
export { Bucket } from './broker/tiered/bucket.ts'
export { StoreCheck } from './broker/tiered/store-check.ts'
export { StoreMarks } from './broker/tiered/store-marks.ts'
export { secretOfStore } from './ports.ts'
