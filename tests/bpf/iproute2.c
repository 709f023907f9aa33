/* The traits of Cilium's objects up to 1.17: tail calls in sections that name a map and an index in
 * it, maps of iproute2 beside those of libbpf, and constants. Up to 1.16 the address of a constant
 * stands for its value; with IN_MEMORY it is read, as from 1.17 on.
 */
#include "cni.h"
#include "iproute2.h"

enum { ARRAY_OF_MAPS = 12, TEMPLATE = 7 };

SEC("maps") struct old_map test_template = {
	.type = ARRAY, .key_size = 4, .value_size = 16, .max_entries = 1, .id = TEMPLATE,
};

SEC("maps") struct old_map test_old_outer = {
	.type = ARRAY_OF_MAPS, .key_size = 4, .value_size = 4, .max_entries = 2, .inner_id = TEMPLATE,
};

struct pair {
	u64 values[2];
};

struct {
	__uint(type, ARRAY_OF_MAPS);
	__uint(key_size, 4);
	__uint(max_entries, 2);
	struct {
		__uint(type, ARRAY);
		__type(key, u32);
		__type(value, struct pair);
		__uint(max_entries, 1);
	} *values[];
} test_outer SEC(".maps");

struct {
	__uint(type, PROG_ARRAY);
	__uint(key_size, 4);
	__uint(max_entries, 2);
	int (*values[])(struct __sk_buff *);
} test_policies SEC(".maps");

struct {
	__uint(type, HASH);
	__type(key, u32);
	__type(value, struct pair);
	__uint(max_entries, 1 << 20);
	__uint(pinning, PIN_BY_NAME);
} test_state SEC(".maps");

#ifdef IN_MEMORY
SEC(".rodata.config") volatile const u32 config_mark = 7;
#define MARK config_mark
#else
SEC(".data") volatile u32 config_mark = 7;
#define MARK (u32)(u64)&config_mark
#endif

u64 test_seen; /* .bss */

static __attribute__((noinline)) u32 limit(u32 length)
{
	return length > 1500 ? 2 : length;
}

static __attribute__((noinline)) u32 rank(u32 length)
{
	return limit(length) + 1;
}

static u64 in_map(void *outer)
{
	u32 zero = 0;
	void *inner = map_lookup(outer, &zero);
	struct pair *value = inner ? map_lookup(inner, &zero) : 0;

	return value ? value->values[0] : 0;
}

SEC("2/1") int tail_first(struct __sk_buff *skb)
{
	u32 key = skb->mark;
	struct pair *value = map_lookup(&test_state, &key);

	test_seen = skb->vlan_tci; /* the context of XDP ends before it */
	tail_call(skb, &test_calls, 0x2);
	tail_call(skb, &test_policies, 1);
	return value ? (int)value->values[1] : -1;
}

SEC("2/0x2") int tail_second(struct __sk_buff *skb)
{
	test_seen = skb->len;
	return rank(skb->len) + rank(skb->mark) + in_map(&test_outer) + in_map(&test_old_outer) > 2;
}

SEC("from-container") int cil_from_test(struct __sk_buff *skb)
{
	if (skb->mark == MARK)
		tail_call(skb, &test_calls, 1);
	return -1;
}
