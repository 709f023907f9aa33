/* The verifier, which must prove every path, gives up at some point: 28 slots are too many for
 * every kernel, 11 load everywhere.
 */
#include "cni.h"
#include "branches.h"

#ifndef SLOTS
#define SLOTS 28
#endif

#ifndef SECTION
#define SECTION "tc/entry"
#endif

SEC(SECTION) int cil_too_large(struct __sk_buff *skb)
{
	BRANCHES(skb, SLOTS);
}
