#include "cluster/legacy/old_follower.h"

#include "api/limits.h"
#include "cluster/join/join.h"
#include "net/frames/frames.h"

namespace cmq::cluster {

// The largest answer must fit into a frame, because an old follower gets it as text.
// In JSON a control character takes six bytes, and a body that is not UTF-8 is there a second time
// as Base64. 1 MiB is for the other fields of 100 messages.
static_assert(broker::answer_bytes_max * (6 * 3 + 4) / 3 + (1 << 20) <=
              net::FrameLimits{}.frame_bytes);

void serve_relayed(std::string_view bytes, const Responder& reply, const RelayTargets& targets) {
    auto relayed = decode_request(bytes);
    if (!relayed) return void(reply.fail(relayed.error()));
    if (relayed->request.path != join_path) return targets.http(*std::move(relayed), reply);
    targets.join(relayed->request, [reply](net::Response response) {
        // A follower that is gone needs no answer.
        (void)reply.send(encode(Relayed{false, std::move(response), {}}));
    });
}

}  // namespace cmq::cluster
