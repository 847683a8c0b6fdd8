/** The grpc-js options of an outgoing connection. */
import type { ChannelOptions } from '@grpc/grpc-js'
import type { ConnectOptions } from '../../../ports/transport.ts'
import { fastPathOptions } from '../fast-path/client-call.ts'
import { clientWindowOptions } from '../http2-internals.ts'
import { frameBytesMax, livenessLimits } from '../limits.ts'
import { pingOptions } from '../liveness.ts'
import { diagnosticClientId } from '../../core/api/clients.ts'

/** A dedicated connection, no retries, and no DNS lookups other than the host name. */
export function clientOptions({ role, hello }: ConnectOptions): ChannelOptions {
  return {
    ...clientWindowOptions,
    ...fastPathOptions,
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_channelz': 0,
    'grpc.enable_http_proxy': 0,
    'grpc.service_config_disable_resolution': 1,
    'grpc.max_receive_message_length': frameBytesMax,
    'grpc.max_send_message_length': -1,
    ...pingOptions(livenessLimits[role].pingMs),
    // Unlike the Hello, this is also sent with the calls that authenticate.
    'grpc.primary_user_agent':
      hello.clientId === diagnosticClientId ? diagnosticClientId : 'sluice',
  }
}
