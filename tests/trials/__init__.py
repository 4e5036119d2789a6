"""Long runs against real Blenders and farms; the lanes run samples of them."""
