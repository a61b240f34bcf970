#!/bin/sh
# The shop with `cmq receive`. Bob's card is declined once. BUG plants one of the bugs that test_shops.py lists.
set -eu

if [ $# = 0 ]; then
    case $BUG in
        never-starts) sleep 3600 ;;
        starts-late-and-fails) sleep 3 ;;
    esac
    cmq receive orders.fifo --follow -- sh "$0" job && status=0 || status=$?
    [ "$BUG" = dies ] || exit "$status"
    echo 'out of memory' >&2
    exit 3
fi

record() {
    number=$(echo "$order" | tr -dc 0-9)
    printf '{"number":%s,"step":%s}\n' "$number" "$1" "$number" "$2" | cmq send history --lines
}

order=$(cat)
[ "$BUG" != slow ] || sleep 5 # This is no bug.
customer=$(echo "$order" | cut -d '"' -f 4)
case $BUG:$customer:$CMQ_MESSAGE_RECEIVES in
    starts-late-and-fails:* | *:bob:1) echo "cannot charge $customer" >&2; exit 1 ;;
    swaps-steps:bob:*) record 2 1 ;;
    *) record 1 2 ;;
esac
currency='"currency":"EUR",' quantity=2 error=0
case $BUG:$customer in
    negative-quantity:bob) quantity=-2 ;;
    no-currency:bob) currency= ;;
    wrong-total:bob) error=1 ;;
esac
invoice=$(printf '%s,%s"items":[{"qty":3,"price":5},{"qty":%s,"price":4}],"total":%s}' \
    "${order%?}" "$currency" "$quantity" "$((15 + 4 * quantity + error))")
case $BUG:$customer:$CMQ_MESSAGE_RECEIVES in
    drops:bob:* | drops-and-doubles:bob:*) ;;
    doubles:eve:* | drops-and-doubles:eve:*) cmq send invoices "$invoice"; cmq send invoices "$invoice" ;;
    reorders:bob:*) echo "$invoice" > held ;;
    reorders:eve:*) cmq send invoices "$invoice"; cmq send invoices "$(cat held)" ;;
    wrong-queue:eve:*) cmq send refunds "$invoice" ;;
    *) cmq send invoices "$invoice" ;;
esac
case $BUG:$customer:$CMQ_MESSAGE_RECEIVES in
    never-deletes:*) exit 1 ;;
    crashes-before-deleting:eve:1) kill -KILL "$PPID" ;;
    dies:eve:*) kill -TERM "$PPID" ;; # The worker still deletes this order.
esac
