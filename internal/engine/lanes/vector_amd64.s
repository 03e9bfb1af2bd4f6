//go:build !purego

#include "go_asm.h"
#include "textflag.h"

// BLAKE3 of one chunk, as in sections 2.2 and 2.4 of its specification. Z0 to Z15 are the words of the state, and Z16 to Z31
// those of a block. Each register has its word for all 16 lanes.

#define CHUNK_START        $1
#define CHUNK_END_AND_ROOT $10

// HALF is one half of the function G.
#define HALF(a, b, c, d, word, rotateD, rotateB) \
	VPADDD word, a, a;    \
	VPADDD b, a, a;       \
	VPXORD a, d, d;       \
	VPRORD rotateD, d, d; \
	VPADDD d, c, c;       \
	VPXORD c, b, b;       \
	VPRORD rotateB, b, b

#define COLUMNS(w0, w1, w2, w3, rotateD, rotateB) \
	HALF(Z0, Z4, Z8, Z12, w0, rotateD, rotateB);  \
	HALF(Z1, Z5, Z9, Z13, w1, rotateD, rotateB);  \
	HALF(Z2, Z6, Z10, Z14, w2, rotateD, rotateB); \
	HALF(Z3, Z7, Z11, Z15, w3, rotateD, rotateB)

#define DIAGONALS(w0, w1, w2, w3, rotateD, rotateB) \
	HALF(Z0, Z5, Z10, Z15, w0, rotateD, rotateB); \
	HALF(Z1, Z6, Z11, Z12, w1, rotateD, rotateB); \
	HALF(Z2, Z7, Z8, Z13, w2, rotateD, rotateB);  \
	HALF(Z3, Z4, Z9, Z14, w3, rotateD, rotateB)

#define ROUND(w0, w1, w2, w3, w4, w5, w6, w7, w8, w9, w10, w11, w12, w13, w14, w15) \
	COLUMNS(w0, w2, w4, w6, $16, $12);      \
	COLUMNS(w1, w3, w5, w7, $8, $7);        \
	DIAGONALS(w8, w10, w12, w14, $16, $12); \
	DIAGONALS(w9, w11, w13, w15, $8, $7)

// LOAD reads the blocks at SI of four lanes.
#define STRIDE (const_chunkBytes+const_blockBytes)
#define LOAD(lane, r0, r1, r2, r3) \
	VMOVDQU32 ((lane+0)*STRIDE)(SI), r0; \
	VMOVDQU32 ((lane+1)*STRIDE)(SI), r1; \
	VMOVDQU32 ((lane+2)*STRIDE)(SI), r2; \
	VMOVDQU32 ((lane+3)*STRIDE)(SI), r3

// ZIP takes the words of x and y in turn, and puts them into low and high.
#define ZIP(x, y, low, high) \
	VMOVDQU32 ·zip+0(SB), low;   \
	VMOVDQU32 ·zip+64(SB), high; \
	VPERMI2D  y, x, low;         \
	VPERMI2D  y, x, high

// RIFFLE zips the first eight registers of the block with the last eight, into the registers of the state. RIFFLE_BACK goes
// the other way. Each rotates the 8 bits of a word's place by one. So four of them exchange lanes and words.
#define RIFFLE \
	ZIP(Z16, Z24, Z0, Z1); ZIP(Z17, Z25, Z2, Z3); ZIP(Z18, Z26, Z4, Z5); ZIP(Z19, Z27, Z6, Z7); \
	ZIP(Z20, Z28, Z8, Z9); ZIP(Z21, Z29, Z10, Z11); ZIP(Z22, Z30, Z12, Z13); ZIP(Z23, Z31, Z14, Z15)

#define RIFFLE_BACK \
	ZIP(Z0, Z8, Z16, Z17); ZIP(Z1, Z9, Z18, Z19); ZIP(Z2, Z10, Z20, Z21); ZIP(Z3, Z11, Z22, Z23); \
	ZIP(Z4, Z12, Z24, Z25); ZIP(Z5, Z13, Z26, Z27); ZIP(Z6, Z14, Z28, Z29); ZIP(Z7, Z15, Z30, Z31)

// EACH calls a macro for each word of the sums, with the registers of the state that belong to it.
#define EACH(do) \
	do(0, Z0, Z8); do(1, Z1, Z9); do(2, Z2, Z10); do(3, Z3, Z11); \
	do(4, Z4, Z12); do(5, Z5, Z13); do(6, Z6, Z14); do(7, Z7, Z15)

#define SUM(word) (Lanes_sums+64*word)(DI)
#define INIT(word, low, high) VPBROADCASTD ·iv+(4*word)(SB), low; VMOVDQU32 low, SUM(word)
#define BEGIN(word, low, high) VMOVDQU32 SUM(word), low; VPBROADCASTD ·iv+(4*word)(SB), high
#define FINISH(word, low, high) VPXORD high, low, low; VMOVDQU32 low, K1, SUM(word)

// func sumVector(l *Lanes)
TEXT ·sumVector(SB), NOSPLIT, $0-8
	MOVQ l+0(FP), DI
	LEAQ Lanes_messages(DI), SI
	XORL CX, CX                   // the offset of the block in each message
	MOVL CHUNK_START, DX          // the flags that all lanes have
	MOVL CHUNK_END_AND_ROOT, R8
	MOVL $const_blockBytes, R9
	EACH(INIT)

block:
	LOAD(0, Z16, Z17, Z18, Z19)
	LOAD(4, Z20, Z21, Z22, Z23)
	LOAD(8, Z24, Z25, Z26, Z27)
	LOAD(12, Z28, Z29, Z30, Z31)
	RIFFLE
	RIFFLE_BACK
	RIFFLE
	RIFFLE_BACK
	EACH(BEGIN)

	VPBROADCASTD CX, Z12
	VMOVDQU32    Lanes_sizes(DI), Z14
	VPCMPGTD     Z12, Z14, K1         // the lanes that have this block
	VPSUBD       Z12, Z14, Z14
	VPBROADCASTD R9, Z12
	VPCMPGTD     Z12, Z14, K2         // the lanes that have another one
	VPMINSD      Z12, Z14, Z14        // the block's length
	VPBROADCASTD DX, Z12
	VPBROADCASTD R8, Z15
	VPORD        Z12, Z15, Z15
	VMOVDQU32    Z12, K2, Z15         // the block's flags
	VPXORD       Z12, Z12, Z12        // the chunk's number
	VPXORD       Z13, Z13, Z13

	// Each round has the words of the last one in the order of the permutation.
	ROUND(Z16, Z17, Z18, Z19, Z20, Z21, Z22, Z23, Z24, Z25, Z26, Z27, Z28, Z29, Z30, Z31)
	ROUND(Z18, Z22, Z19, Z26, Z23, Z16, Z20, Z29, Z17, Z27, Z28, Z21, Z25, Z30, Z31, Z24)
	ROUND(Z19, Z20, Z26, Z28, Z29, Z18, Z23, Z30, Z22, Z21, Z25, Z16, Z27, Z31, Z24, Z17)
	ROUND(Z26, Z23, Z28, Z25, Z30, Z19, Z29, Z31, Z20, Z16, Z27, Z18, Z21, Z24, Z17, Z22)
	ROUND(Z28, Z29, Z25, Z27, Z31, Z26, Z30, Z24, Z23, Z18, Z21, Z19, Z16, Z17, Z22, Z20)
	ROUND(Z25, Z30, Z27, Z21, Z24, Z28, Z31, Z17, Z29, Z19, Z16, Z26, Z18, Z22, Z20, Z23)
	ROUND(Z27, Z31, Z21, Z16, Z17, Z25, Z24, Z22, Z30, Z26, Z18, Z28, Z19, Z20, Z23, Z29)
	EACH(FINISH)

	ADDQ     R9, SI
	ADDL     R9, CX
	XORL     DX, DX
	KORTESTW K2, K2
	JNZ      block
	VZEROUPPER
	RET
