"""Convert and compare pictures, and make previews of them."""
