/** The codecs that other features may use on Node.js. A format's library loads when a record first needs it. */
export { messageIn, writerFile } from './protobuf/protobuf-library.ts'
export { protobufRows } from './protobuf/protobuf-rows.ts'
export { recordJson, type RecordJson } from './record-json.ts'
