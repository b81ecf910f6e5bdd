// Former names of exports. Former option names are in options.ts; former members stay on their classes.
import type { AnyApi } from '@trunkline/protocol';
import type { NewPartitions } from '../../admin/topics/topics.js';
import type { BrokerResponse, ResponseCallback, RequestOptions, ConnectionName } from '../../cluster/cluster.js';
import type { FetchErrorLocation } from '../../consumer/fetch-error.js';
import type { DecompressionOptions } from '../../consumer/fetched-batch.js';
import type { LocalMember } from '../../group/assignors/assignor.js';
import type { ReleasePartitions } from '../../group/membership-driver.js';
import type { SendCallback } from '../../producer/producer-record.js';
import type { TransactionGroup } from '../../producer/transaction-offsets.js';
import { formatAddress } from '../../connection/address.js';

/** @deprecated Use {@link BrokerResponse}. */
export type Answer<A extends AnyApi> = BrokerResponse<A>;
/** @deprecated Use {@link ResponseCallback}. */
export type Answered<A extends AnyApi> = ResponseCallback<A>;
/** @deprecated Use {@link RequestOptions}. */
export type AskOptions = RequestOptions;
/** @deprecated Use {@link ConnectionName}. */
export type Lane = ConnectionName;
/** @deprecated Use {@link NewPartitions}. */
export type MorePartitions = NewPartitions;
/** @deprecated Use {@link FetchErrorLocation}. */
export type FetchPlace = FetchErrorLocation;
/** @deprecated Use {@link DecompressionOptions}. */
export type Unpacking = DecompressionOptions;
/** @deprecated Use {@link LocalMember}. */
export type OwnStanding = LocalMember;
/** @deprecated Use {@link ReleasePartitions}. */
export type LetGo = ReleasePartitions;
/** @deprecated Use {@link SendCallback}. */
export type Settled = SendCallback;
/** @deprecated Use {@link TransactionGroup}. */
export type GroupOfOffsets = TransactionGroup;
/** @deprecated Use {@link formatAddress}. */
export const showAddress: typeof formatAddress = formatAddress;
